//! Links to a recipient's unsubscribe and preference pages, and tracked links. They, or all that they depend on, are
//! frozen at accept time with the message's other inputs, so that every retry has the same links.

use std::collections::BTreeMap;
use std::sync::Arc;

use belfry_core::crypto::links::{EMAIL_LINK_TTL, LinkPayload, LinkedAddress, SealingKey, open_link};
use belfry_core::crypto::secret::Secret;
use belfry_core::crypto::tracked_links::TrackedLink;
use belfry_core::message::EmailMessage;
use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::policy::{Policy, PolicySource};
use belfry_directory::recipients::guests::is_guest;
use belfry_domain::delivery::PRIMARY_SLOT;
use belfry_domain::engagement::Track;
use belfry_domain::{ChannelKind, Class, DeliveryId, NotificationId, UnixMs};
use belfry_request::address;
use belfry_request::caller::Caller;
use belfry_templates::RenderRules;
use belfry_templates::inputs::{RecipientLinks, RenderInputs};
use belfry_templates::tracking::{Tracking, add_tracking};

use super::address_slot::AddressSlot;
use super::content_check::ContentCheck;

/// Encrypts and decrypts link tokens.
pub struct LinkSealer {
    /// Key derived from the installation's secret.
    default_key: SealingKey,
    secret: Secret,
    policy: PolicySource,
    telemetry: Arc<dyn TelemetrySink>,
}

/// The notification for which links are created.
#[derive(Clone, Copy)]
pub struct LinkContext<'a> {
    pub id: Option<NotificationId>,
    pub caller: &'a Caller,
    pub class: &'a Class,
    pub category: Option<&'a str>,
    pub inputs: &'a RenderInputs,
    pub slots: &'a [AddressSlot],
    pub content_check: &'a dyn ContentCheck,
    pub now: UnixMs,
}

impl LinkSealer {
    #[must_use]
    pub fn new(policy: PolicySource, secret: &[u8; 32], telemetry: Arc<dyn TelemetrySink>) -> Self {
        let secret = Secret::new(secret);
        Self { default_key: SealingKey::new(&secret.hash(&[b"links"])), secret, policy, telemetry }
    }

    /// Creates a token for each copy of an email whose class allows unsubscribing or whose template uses a link.
    pub fn create_links(&self, policy: &Policy, context: LinkContext<'_>) -> Option<RecipientLinks> {
        let LinkContext { id, caller, class, category, inputs, slots, content_check, now } = context;
        let unsubscribe = policy.offers_unsubscribe(&class.name);
        if !unsubscribe && !content_check.inputs_use_links(inputs) {
            return None;
        }
        let create_token = |slot: &AddressSlot| {
            let address = LinkedAddress {
                channel: slot.channel,
                hash: address::hash(&self.secret, slot.channel, &slot.address.0),
                mask: address::mask(slot.channel, &slot.address),
            };
            // A Cc or Bcc copy goes to someone else, so its link covers only its own address.
            let recipient = inputs.to.recipient.clone().filter(|_| slot.name == PRIMARY_SLOT);
            self.current_key(policy).seal(&LinkPayload {
                reused_id: None,
                tenant: caller.tenant.clone(),
                environment: caller.environment.clone(),
                email: recipient.as_deref().is_none_or(is_guest).then(|| slot.address.0.clone()),
                recipient,
                address: Some(address),
                category: unsubscribe.then(|| category.unwrap_or(&class.name).to_owned()),
                class: category.filter(|_| unsubscribe).map(|_| class.name.clone()),
                locale: inputs.locale.clone(),
                brand: inputs.brand.as_ref().map(|brand| brand.id.clone()),
                is_workspace: inputs.brand.as_ref().is_some_and(|brand| brand.workspace),
                expires_at: now.plus(EMAIL_LINK_TTL),
                delivery: id.map(|id| DeliveryId::new(id, slot.channel.name(), &slot.name)),
            })
        };
        let email_slots = slots.iter().filter(|slot| slot.channel == ChannelKind::Email);
        let tokens: BTreeMap<String, String> =
            email_slots.map(|slot| (slot.name.clone(), create_token(slot))).collect();
        let footer =
            unsubscribe && inputs.source.template_ref().is_none_or(|template| content_check.is_built_in(template));
        (!tokens.is_empty()).then(|| RecipientLinks {
            base: policy.links.base_url.clone(),
            unsubscribe,
            footer,
            tokens,
        })
    }

    /// Returns a token like `token` whose links unsubscribe another address, or `None` if no key opens it.
    #[must_use]
    pub fn readdress(&self, token: &str, linked: LinkedAddress, address: &str) -> Option<String> {
        let link = self.open(token)?;
        let link =
            LinkPayload { address: Some(linked), email: link.email.as_ref().map(|_| address.to_owned()), ..link };
        Some(self.current_key(&(self.policy)()).seal(&link))
    }

    /// Returns the first configured key, or the default key if none is configured.
    fn current_key<'a>(&'a self, policy: &'a Policy) -> &'a SealingKey {
        policy.links.keys.first().map_or(&self.default_key, |key| key)
    }

    fn keys<'a>(&'a self, policy: &'a Policy) -> impl Iterator<Item = &'a SealingKey> {
        policy.links.keys.iter().map(AsRef::as_ref).chain([&self.default_key])
    }

    pub(super) fn freeze_tracking(&self, policy: &Policy, track: Track) -> Tracking {
        let rules = RenderRules::CURRENT;
        Tracking { track, base: policy.links.base_url.clone(), key: self.current_key(policy).id().to_string(), rules }
    }

    /// Adds the tracked links and the pixel. Returns `false`, and changes nothing, if the frozen key is not configured.
    #[must_use]
    pub fn track(&self, email: &mut EmailMessage, tracking: &Tracking, delivery: DeliveryId) -> bool {
        let policy = (self.policy)();
        let Some(key) = self.keys(&policy).find(|key| tracking.key.parse() == Ok(key.id())) else {
            let cause = "an email was accepted with a key that this node's links.keys_file lacks; add it and reload";
            self.telemetry.record(&TelemetryEvent::TrackingSkipped { cause });
            return false;
        };
        add_tracking(email, tracking, |target| TrackedLink { delivery, target }.url(&tracking.base, key));
        true
    }

    /// Like [`Self::open`], for a tracked link or a pixel.
    #[must_use]
    pub fn open_tracked(&self, token: &str) -> Option<TrackedLink> {
        TrackedLink::open(self.keys(&(self.policy)()), token)
    }

    /// Returns the URL of the page where the person identified by `link` can change their preferences.
    #[must_use]
    pub fn url(&self, link: &LinkPayload) -> String {
        let policy = (self.policy)();
        format!("{}/u/{}", policy.links.base_url, self.current_key(&policy).seal(link))
    }

    /// Decrypts a token. Returns `None` if none of Belfry's keys sealed it.
    #[must_use]
    pub fn open(&self, token: &str) -> Option<LinkPayload> {
        let policy = (self.policy)();
        open_link(self.keys(&policy), token)
    }
}
