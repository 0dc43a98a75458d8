//! Dead letters: events that could not be accepted, and deliveries that have failed or are parked. Expired
//! deliveries count only for a filter that asks for them. Dead deliveries are not stored separately but derived from
//! their records, so there is a single source of truth. Every fallible operation returns a [`StoreError`] and is safe to
//! retry.

mod expired;
mod redrives;
mod steps;
mod stopped;
mod verdicts;
pub mod worker;

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use belfry_core::platform::Platform;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{DeliveryStore, Owner};
use belfry_core::ports::search::SearchQuery;
use belfry_directory::Directory;
use belfry_domain::delivery::StateName;
use belfry_domain::notification::{Notification, NotificationRecord};
use belfry_domain::{Delivery, DeliveryId, Key, UnixMs};
use serde::{Deserialize, Serialize};

pub use self::redrives::{CreateRedriveResult, Redrive};
use crate::deliveries::DeliveryService;
use crate::events::EventService;
use crate::events::dead_events::{DeadEvent, DeadEventStore};

type Result<T, E = StoreError> = std::result::Result<T, E>;

/// The states a notification can be in once its deliveries have ended and one of them is a dead letter.
const DEAD_LETTER_STATES: [StateName; 3] = [StateName::Parked, StateName::Unknown, StateName::Failed];
/// The same for a notification with an expired delivery.
const EXPIRED_STATES: [StateName; 5] =
    [StateName::Parked, StateName::Unknown, StateName::Failed, StateName::Bounced, StateName::Expired];
/// The [`DeadLetterFilter::kind`] that selects expired deliveries, and nothing else.
pub const EXPIRED_KIND: &str = "expired";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum DeadLetterId {
    Event(Key),
    Delivery(DeliveryId),
}

impl fmt::Display for DeadLetterId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Event(id) => write!(out, "evt_{id}"),
            Self::Delivery(id) => id.fmt(out),
        }
    }
}

impl FromStr for DeadLetterId {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let event = text.strip_prefix("evt_").and_then(|id| id.parse().ok()).map(Self::Event);
        event.or(text.parse().ok().map(Self::Delivery)).ok_or("must be a dead letter id: evt_… or dlv_…")
    }
}

pub enum DeadLetter {
    Event(DeadEvent),
    Delivery(Box<Delivery>, Box<Notification>),
}

impl DeadLetter {
    /// Returns the record's dead letters of the filter's kind. Deliveries that an operator has resolved are excluded.
    fn from_record(
        NotificationRecord { notification, deliveries, .. }: NotificationRecord,
        filter: &DeadLetterFilter,
    ) -> impl Iterator<Item = Self> {
        let is_dead = |delivery: &Delivery| match delivery.state.name() {
            StateName::Expired => filter.selects_expired(),
            StateName::Failed | StateName::Parked => !filter.selects_expired() && delivery.manual_resolution.is_none(),
            _ => false,
        };
        deliveries
            .into_iter()
            .filter(is_dead)
            .map(move |delivery| Self::Delivery(Box::new(delivery), Box::new(notification.clone())))
    }

    #[must_use]
    pub fn id(&self) -> DeadLetterId {
        match self {
            Self::Event(event) => DeadLetterId::Event(event.id),
            Self::Delivery(delivery, _) => DeadLetterId::Delivery(delivery.id),
        }
    }

    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Event(_) => "event",
            Self::Delivery(delivery, _) if delivery.state.name() == StateName::Expired => EXPIRED_KIND,
            Self::Delivery(..) => "delivery",
        }
    }

    #[must_use]
    pub fn reason(&self) -> String {
        match self {
            Self::Event(event) => event.reason.clone(),
            Self::Delivery(delivery, _) => delivery.explain_state(),
        }
    }

    /// When the event or delivery became a dead letter.
    #[must_use]
    pub fn dead_lettered_at(&self) -> UnixMs {
        match self {
            Self::Event(event) => event.dead_lettered_at,
            Self::Delivery(delivery, _) => delivery.ended_at.unwrap_or(delivery.created_at),
        }
    }
}

/// Selects dead letters. All given conditions must match.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeadLetterFilter {
    /// Matches [`DeadLetter::kind`].
    pub kind: Option<String>,
    pub source: Option<String>,
    pub class: Option<String>,
    pub channel: Option<String>,
    /// A substring of the reason.
    pub reason: Option<String>,
    pub since: Option<UnixMs>,
    /// Distinct ids to select. Empty means any.
    pub ids: Vec<DeadLetterId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provider: Option<String>,
    /// Exclusive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<UnixMs>,
}

impl DeadLetterFilter {
    #[must_use]
    pub fn selects_expired(&self) -> bool {
        self.kind.as_deref() == Some(EXPIRED_KIND)
    }

    fn notification_states(&self) -> &'static [StateName] {
        if self.selects_expired() { &EXPIRED_STATES } else { &DEAD_LETTER_STATES }
    }

    fn includes_events(&self) -> bool {
        self.kind.as_deref().is_none_or(|kind| kind == "event")
            && [&self.class, &self.channel, &self.provider].into_iter().all(Option::is_none)
    }

    fn includes_deliveries(&self) -> bool {
        self.kind.as_deref() != Some("event") && self.source.is_none()
    }

    fn matches(&self, dead_letter: &DeadLetter) -> bool {
        let field_matches =
            |expected: &Option<String>, actual: &str| expected.as_ref().is_none_or(|expected| expected == actual);
        let fields_match = match dead_letter {
            DeadLetter::Event(event) => self.includes_events() && field_matches(&self.source, &event.source),
            DeadLetter::Delivery(delivery, _) => {
                self.includes_deliveries()
                    && field_matches(&self.class, &delivery.class)
                    && field_matches(&self.channel, delivery.channel.name())
                    && field_matches(&self.provider, &delivery.lane.provider)
            }
        };
        fields_match
            && self.since <= Some(dead_letter.dead_lettered_at())
            && self.until.is_none_or(|until| dead_letter.dead_lettered_at() < until)
            && self.reason.as_ref().is_none_or(|substring| dead_letter.reason().contains(substring))
    }
}

/// Position in the list of dead letters: first the events, then the notifications in each of the filter's states.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum DeadLetterCursor {
    /// The key of the last event listed.
    Events(Option<Key>),
    /// An index into the filter's notification states, and the search cursor within that state.
    Deliveries(usize, Option<u64>),
}

impl DeadLetterCursor {
    pub const FIRST: Self = Self::Events(None);
}

/// Stores, lists and redrives dead letters.
#[derive(Clone)]
pub struct DeadLetterService {
    pub(crate) platform: Arc<Platform>,
    pub(crate) directory: Arc<Directory>,
    pub(crate) deliveries: Arc<dyn DeliveryStore>,
    pub(crate) dead_events: DeadEventStore,
    pub(crate) delivery_service: DeliveryService,
    pub(crate) event_service: EventService,
}

impl DeadLetterService {
    /// Returns a page of about 100 dead letters and the next cursor. An empty page may still have a next cursor.
    pub async fn list(
        &self,
        owner: &Owner,
        filter: &DeadLetterFilter,
        start_cursor: DeadLetterCursor,
    ) -> Result<(Vec<DeadLetter>, Option<DeadLetterCursor>)> {
        let (mut dead_letters, mut next_cursor) = (Vec::new(), filter.ids.is_empty().then_some(start_cursor));
        for id in &filter.ids {
            dead_letters.extend(self.get_of_kind(owner, *id, filter).await?);
        }
        if let Some(DeadLetterCursor::Events(after)) = next_cursor {
            let (events, next_event_key) =
                if filter.includes_events() { self.dead_events.list(owner, after).await? } else { (Vec::new(), None) };
            dead_letters.extend(events.into_iter().map(DeadLetter::Event));
            next_cursor = next_event_key
                .map(|_| DeadLetterCursor::Events(next_event_key))
                .or(filter.includes_deliveries().then_some(DeadLetterCursor::Deliveries(0, None)));
        }
        let states = filter.notification_states();
        while let (Some(DeadLetterCursor::Deliveries(state_index, after)), ..100) = (next_cursor, dead_letters.len()) {
            let page = self
                .deliveries
                .search(SearchQuery {
                    state: states.get(state_index).copied(),
                    after,
                    ..SearchQuery::for_owner(owner.clone())
                })
                .await?;
            dead_letters.extend(page.records.into_iter().flat_map(|record| DeadLetter::from_record(record, filter)));
            if page.next_cursor.is_some() {
                next_cursor = Some(DeadLetterCursor::Deliveries(state_index, page.next_cursor));
                break;
            }
            next_cursor = (state_index < states.len() - 1).then(|| DeadLetterCursor::Deliveries(state_index + 1, None));
        }
        dead_letters.retain(|dead_letter| filter.matches(dead_letter));
        Ok((dead_letters, next_cursor))
    }

    pub async fn get(&self, owner: &Owner, id: DeadLetterId) -> Result<Option<DeadLetter>> {
        self.get_of_kind(owner, id, &DeadLetterFilter::default()).await
    }

    async fn get_of_kind(
        &self,
        owner: &Owner,
        id: DeadLetterId,
        filter: &DeadLetterFilter,
    ) -> Result<Option<DeadLetter>> {
        Ok(match id {
            DeadLetterId::Event(id) => self.dead_events.get(owner, id).await?.map(DeadLetter::Event),
            DeadLetterId::Delivery(delivery_id) => {
                self.deliveries.read_by_delivery(owner, delivery_id).await?.and_then(|record| {
                    DeadLetter::from_record(record, filter).find(|dead_letter| dead_letter.id() == id)
                })
            }
        })
    }
}
