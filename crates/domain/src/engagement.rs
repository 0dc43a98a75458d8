//! What a recipient did with an email or push. It is kept beside the delivery's state and timeline, and changes neither,
//! because proxies and scanners open and click too.

use std::collections::BTreeSet;

use crate::lane::named_enum;
use crate::{Delivery, UnixMs};

named_enum!(
    /// Each is recorded once per delivery, however often it is sent.
    Engagement {
        Opened = "opened",
        Clicked = "clicked",
        Unsubscribed = "unsubscribed",
    }
);

named_enum!(
    /// What a class or category can track.
    Tracked {
        Clicks = "clicks",
        Opens = "opens",
    }
);

pub type Track = BTreeSet<Tracked>;

impl Delivery {
    /// Returns the time of the last timeline entry or engagement.
    #[must_use]
    pub fn changed_at(&self) -> Option<UnixMs> {
        self.timeline.last_entry_at().max(self.engagement_times().max())
    }

    pub(crate) fn engagement_times(&self) -> impl Iterator<Item = UnixMs> {
        [self.opened_at, self.clicked_at, self.unsubscribed_at].into_iter().flatten()
    }
}
