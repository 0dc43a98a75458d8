//! Finds the message that a reply answers. In any doubt about the tenant it finds none, because a text must not reach
//! somebody whom it was not written to.

use std::collections::BTreeSet;
use std::time::Duration;

use belfry_core::history_usage::HistoryUsage;
use belfry_core::platform::Platform;
use belfry_core::policy::OUTBOX_PROVIDER;
use belfry_core::policy::phone_aliases::PhoneAliases;
use belfry_core::policy::recent_sends::{
    LATE_REPLY_WINDOW, MAX_SENDS_PER_OWNER, REPLY_WINDOW, RecentSend, RecentSends,
};
use belfry_core::ports::callback::InboundMessage;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::search::SearchQuery;
use belfry_domain::{ChannelKind, Delivery, State, UnixMs};
use belfry_request::address;

use super::{Answered, ReplyService, Result};

/// How far a provider's clock may be behind. Its times are also rounded down to seconds.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(5);
const NOBODY: &str = "no stored message went to this number from this sender in the 14 days before";
const SEVERAL: &str = "several tenants or environments may have sent to this number from this sender";

fn may_have_been_read(delivery: &Delivery) -> bool {
    match delivery.state {
        State::Sending { .. } => true,
        State::Bounced => false,
        _ => delivery.may_have_arrived(),
    }
}

impl ReplyService {
    /// Returns the last message to the person from the reply's sender, or why there is none to name.
    pub(super) async fn find_answered(
        &self,
        message: &InboundMessage,
        now: UnixMs,
    ) -> Result<std::result::Result<Answered, &'static str>> {
        HistoryUsage::ensure_visible(&*self.deliveries, &self.platform, "a reply could miss its message").await?;
        match self.find_last_send(message, now.minus(REPLY_WINDOW)).await? {
            Err(NOBODY) => self.find_last_send(message, now.minus(LATE_REPLY_WINDOW)).await,
            found => Ok(found),
        }
    }

    /// Returns the last message after `since`, unless several owners have sent to the person in that time.
    async fn find_last_send(
        &self,
        message: &InboundMessage,
        since: UnixMs,
    ) -> Result<std::result::Result<Answered, &'static str>> {
        let Some(channel) = message.senders.first().map(|sender| ChannelKind::of_sender(sender)) else {
            return Ok(Err(NOBODY));
        };
        let (mut candidates, mut unrecorded_owners) = (Vec::new(), Vec::new());
        for address_hash in self.address_hashes(message, channel).await? {
            let recent = RecentSends::load(&self.platform.vault, &address_hash, since).await?;
            if recent.dropped_at.is_some() {
                return Ok(Err(SEVERAL));
            }
            unrecorded_owners.extend(self.unrecorded_owners(&address_hash, &recent, channel, since).await?);
            let sends = recent.sends.into_iter().filter(|send| message.senders.contains(&send.sender));
            candidates.extend(sends.map(|send| Answered { address_hash: address_hash.clone(), send }));
        }
        candidates.sort_by_key(|candidate| std::cmp::Reverse(candidate.send.at));
        let (mut last, mut owners) = (None, unrecorded_owners);
        for candidate in &candidates {
            let send = &candidate.send;
            let was_read = self.was_read(send).await?;
            // Failures may have displaced a message that arrived. One that was erased or has expired still counts.
            let send_count = candidates.iter().filter(|other| other.send.owner == send.owner).count();
            if was_read != Some(false) || send_count >= MAX_SENDS_PER_OWNER {
                owners.push(send.owner.clone());
            }
            if owners.iter().any(|owner| owner.in_generation(0) != owners[0].in_generation(0)) {
                return Ok(Err(SEVERAL));
            }
            let precedes_reply = message.sent_at.is_none_or(|written| send.at <= written.plus(CLOCK_TOLERANCE));
            if last.is_none() && was_read != Some(false) && precedes_reply {
                last = Some(was_read.map(|_| candidate.clone()));
            }
        }
        Ok(last.flatten().ok_or(NOBODY))
    }

    /// Whether the person may have got the message. `None` if its record is gone.
    async fn was_read(&self, send: &RecentSend) -> Result<Option<bool>> {
        let is_read = |delivery: &Delivery| delivery.id == send.delivery && may_have_been_read(delivery);
        Ok(self.load_record(send).await?.map(|record| record.deliveries.iter().any(is_read)))
    }

    /// Returns the hashes under which messages to the person may be stored.
    async fn address_hashes(&self, message: &InboundMessage, channel: ChannelKind) -> Result<BTreeSet<String>> {
        let Platform { vault, secret, .. } = &*self.platform;
        let number = message.phone_number.as_ref().map(|number| &number.0);
        let mut hashes = BTreeSet::new();
        if let Some(number) = number {
            hashes.extend(address::all_hashes(secret, ChannelKind::Sms, number));
            // An Argentine reply has the mobile prefix, even if the message went to the number without it.
            let national = number.strip_prefix("+549");
            hashes.extend(national.map(|national| address::hash(secret, ChannelKind::Sms, &format!("+54{national}"))));
        }
        if channel == ChannelKind::WhatsApp {
            for id in [number, message.user_id.as_ref()].into_iter().flatten() {
                hashes.extend(PhoneAliases { vault, secret }.resolve(id).await?);
            }
        }
        Ok(hashes)
    }

    /// Returns the owners that recently sent to the number from an unknown sender: through an earlier release, or
    /// before any sink received replies.
    async fn unrecorded_owners(
        &self,
        address_hash: &str,
        recent: &RecentSends,
        channel: ChannelKind,
        since: UnixMs,
    ) -> Result<Vec<Owner>> {
        let is_recent_send = |delivery: &Delivery| {
            delivery.address_hash == address_hash
                && delivery.channel == channel
                && delivery.lane.provider != OUTBOX_PROVIDER
                && delivery.may_have_arrived()
                && delivery.ended_at.is_none_or(|ended_at| ended_at > since)
        };
        let mut owners = Vec::new();
        for (owner, _) in self.deliveries.latest_sms_to(address_hash).await? {
            let recorded = Vec::from_iter(recent.sends.iter().filter(|send| send.owner == owner));
            // With this many, earlier ones were displaced rather than never recorded.
            if recorded.len() >= MAX_SENDS_PER_OWNER {
                continue;
            }
            let is_unrecorded = |delivery: &Delivery| recorded.iter().all(|send| send.delivery != delivery.id);
            let query =
                SearchQuery { address_hash: Some(address_hash.into()), ..SearchQuery::for_owner(owner.clone()) };
            let records = self.deliveries.search(query).await?.records;
            let mut deliveries = records.iter().flat_map(|record| &record.deliveries);
            if deliveries.any(|delivery| is_recent_send(delivery) && is_unrecorded(delivery)) {
                owners.push(owner);
            }
        }
        Ok(owners)
    }
}
