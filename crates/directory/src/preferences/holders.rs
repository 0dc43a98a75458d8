//! An email to an address alone is stopped by the opt-outs of the recipients who have the address, so the pages that it
//! links to show and undo those too.

use belfry_core::crypto::links::LinkPayload;
use belfry_core::policy::holders;
use belfry_core::ports::preferences::{RecipientRef, SET_ON_PREFERENCES_PAGE};
use belfry_core::ports::suppressions::SuppressionEntry;
use belfry_domain::ChannelKind;
use belfry_domain::admission::HolderConsent;
use belfry_domain::precedence::MessageKind;
use futures::future::try_join_all;

use super::snapshot::Snapshot;
use super::{PreferenceScope, PreferenceService, Result};
use crate::recipients::holders::holders_of;

/// A stored recipient who has the address of a link, or a former holder.
pub(super) struct Holder {
    id: String,
    consent: HolderConsent,
}

fn holder_scope(link: &LinkPayload, id: &str) -> PreferenceScope {
    PreferenceScope { recipient: Some(id.to_owned()), ..PreferenceScope::of_link(link) }
}

impl Snapshot<'_> {
    /// Whether the opt-outs of the address's holders stop these messages.
    pub(super) fn is_stopped_by_holders(&self, kind: MessageKind<'_>, channel: ChannelKind) -> bool {
        let subject = self.subject(kind, channel);
        let has_opted_out = |holder: &HolderConsent| holder.has_opted_out(self.precedence(kind), &subject, self.now);
        channel == ChannelKind::Email
            && self.catalog.policy.offers_unsubscribe(kind.class)
            && !HolderConsent::stopping(self.holders.iter().map(|holder| &holder.consent), has_opted_out).is_empty()
    }
}

impl PreferenceService {
    /// Like [`Self::snapshot`] for the link's `scope`, with the holders of the link's address, and the exceptions there.
    pub async fn link_snapshot<'a>(&self, link: &LinkPayload, scope: &'a PreferenceScope) -> Result<Snapshot<'a>> {
        let mut snapshot = self.snapshot(scope).await?;
        self.show_exceptions(&mut snapshot).await?;
        if let Some(address) = link.address.as_ref().filter(|_| link.email.is_some() || link.recipient.is_none()) {
            let ids = holders_of(&*self.recipients, &scope.owner, link.email.as_deref().as_slice()).await?.concat();
            let former = self.former_holders_by_hash(&scope.owner, vec![address.hash.clone()]).await.remove(0);
            let holders = self.deciding_holders(&scope.owner, ids, former).await?;
            let reads = Vec::from_iter(holders.into_iter().map(|holder| self.load_holder(link, holder)));
            snapshot.holders = try_join_all(reads).await?;
        }
        Ok(snapshot)
    }

    async fn load_holder(&self, link: &LinkPayload, holder: holders::Holder) -> Result<Holder> {
        let holders::Holder { id, former } = holder;
        let scope = holder_scope(link, &id);
        let is_former = former.is_some();
        let preferences = match former {
            Some(preferences) => *preferences,
            None => {
                let record = self.current(&RecipientRef { owner: link.owner(), recipient: id.clone() }).await?;
                record.map(|record| record.preferences).unwrap_or_default()
            }
        };
        let unsubscribes = self.load_suppressions(&scope, &[]).await?;
        let consent = HolderConsent {
            is_former,
            // Whoever has the link can neither see nor lift a block.
            is_blocked: false,
            preferences,
            unsubscribes: unsubscribes.iter().map(SuppressionEntry::to_rule).collect(),
        };
        Ok(Holder { id, consent })
    }

    /// Turns this email on for each holder, if their opt-outs stop it. For a former holder, that applies only at this
    /// address.
    pub(super) async fn resubscribe_holders(
        &self,
        link: &LinkPayload,
        snapshot: &Snapshot<'_>,
        kind: MessageKind<'_>,
    ) -> Result<()> {
        if snapshot.is_stopped_by_holders(kind, ChannelKind::Email) {
            for holder in &snapshot.holders {
                let scope = holder_scope(link, &holder.id);
                let (channel, actor) = (ChannelKind::Email, SET_ON_PREFERENCES_PAGE);
                if holder.consent.is_former {
                    let stand_in = RecipientRef { owner: link.owner(), recipient: holder.id.clone() };
                    let consent = self.new_consent(actor, channel, scope.workspace.as_deref(), kind.category);
                    self.add_consent_at_address(&stand_in, &holder.consent.preferences, &consent).await?;
                } else {
                    self.resubscribe(&self.snapshot(&scope).await?, kind, channel, actor).await?;
                }
            }
        }
        Ok(())
    }
}
