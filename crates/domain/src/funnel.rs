//! The stages that a delivery has reached, for counting. They derive from facts that are never removed from it, so a
//! stage is reached by exactly one write, whatever is repeated, reordered or sent again.

use crate::delivery::StateName;
use crate::lane::named_enum;
use crate::outcome::OutcomeKind;
use crate::report::ReportStatus;
use crate::timeline::{ReceiptKind, Resolution, TimelineEvent};
use crate::{ChannelKind, Delivery, UnixMs};

named_enum!(
    Stage {
        /// The provider accepted the message.
        Sent = "sent",
        Delivered = "delivered",
        /// Seen in the inbox or on a device.
        Read = "read",
        Opened = "opened",
        Clicked = "clicked",
        Unsubscribed = "unsubscribed",
        Bounced = "bounced",
        /// The first send was both delivered and bounced. Reports subtract these from the delivered.
        BouncedLate = "bounced_late",
        Complained = "complained",
        Failed = "failed",
    }
);

/// A set of stages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stages(u16);

impl Stages {
    const NONE: Self = Self(0);
    const SENT: Self = Self::NONE.with(Stage::Sent);
    const DELIVERED: Self = Self::SENT.with(Stage::Delivered);

    #[must_use]
    pub const fn with(self, stage: Stage) -> Self {
        Self(self.0 | 1 << stage as u16)
    }

    #[must_use]
    pub const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    #[must_use]
    pub const fn difference(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    #[must_use]
    pub const fn contains(self, stage: Stage) -> bool {
        self.with(stage).0 == self.0
    }

    #[must_use]
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    fn proved_by(event: &TimelineEvent) -> Self {
        match event {
            TimelineEvent::Receipt { kind: ReceiptKind::Seen } => Self::DELIVERED.with(Stage::Read),
            TimelineEvent::Receipt { kind: ReceiptKind::Complained } => Self::DELIVERED.with(Stage::Complained),
            TimelineEvent::Reported(report) if report.status == ReportStatus::Delivered => Self::DELIVERED,
            TimelineEvent::Receipt { kind: ReceiptKind::Delivered }
            | TimelineEvent::Resolved { to: Resolution::Delivered, .. } => Self::DELIVERED,
            TimelineEvent::Attempt { outcome: OutcomeKind::Accepted, .. }
            | TimelineEvent::StaleReport { outcome: OutcomeKind::Accepted, .. }
            | TimelineEvent::LookedUp { found: true }
            | TimelineEvent::Receipt { kind: ReceiptKind::Bounced }
            | TimelineEvent::Reported(_) => Self::SENT,
            // Unlike the evidence above, a full timeline drops these, so a much later failure can count again.
            TimelineEvent::Ended { state: StateName::Bounced } => Self::NONE.with(Stage::Bounced),
            TimelineEvent::Ended { state: StateName::Failed } => Self::NONE.with(Stage::Failed),
            _ => Self::NONE,
        }
    }
}

impl Delivery {
    #[must_use]
    pub fn stages(&self) -> Stages {
        let engagement = [
            // Someone who blocks images clicks without a recorded open.
            self.opened_at.or(self.clicked_at).map(|_| Stage::Opened),
            self.clicked_at.map(|_| Stage::Clicked),
            self.unsubscribed_at.map(|_| Stage::Unsubscribed),
        ];
        let engaged = engagement.into_iter().flatten().map(|stage| Stages::DELIVERED.with(stage));
        let recorded = self.timeline.entries.iter().map(|entry| Stages::proved_by(&entry.event));
        let mut stages = recorded.chain(engaged).fold(Stages::NONE, Stages::union);
        if self.send == 1 && stages.contains(Stage::Delivered) && stages.contains(Stage::Bounced) {
            stages = stages.with(Stage::BouncedLate);
        }
        let is_in_inbox = self.channel == ChannelKind::Inbox && stages.contains(Stage::Sent);
        if is_in_inbox { stages.with(Stage::Delivered) } else { stages }
    }

    /// Returns when the delivery reached [`Stage::Sent`].
    #[must_use]
    pub fn first_sent_at(&self) -> Option<UnixMs> {
        let proof = self.timeline.entries.iter().find(|entry| Stages::proved_by(&entry.event).contains(Stage::Sent));
        self.engagement_times().chain(proof.map(|entry| entry.at)).min()
    }
}
