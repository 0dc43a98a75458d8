//! The notification classes used in simulations.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_domain::class::RetryPolicy;
use belfry_domain::{ChannelKind, Class, Priority, SendOrder};

use super::world::LEASE_DURATION;

fn class(name: &str, order: SendOrder, priority: Priority) -> Class {
    Class {
        name: name.into(),
        send_order: order,
        priority,
        expiry: Duration::from_secs(600),
        retry: RetryPolicy {
            base_delay: Duration::from_millis(200),
            max_delay: Duration::from_secs(5),
            max_attempts: 12,
        },
        resend_limit: if order == SendOrder::SendThenRecord { 4 } else { 0 },
        lease: LEASE_DURATION,
        dedup_window: Duration::from_secs(15 * 24 * 3600),
        receipt_window: Duration::from_secs(30),
        content_retention: Duration::from_secs(3600),
        channels: vec![ChannelKind::Email],
        required: name != "marketing",
        budget_exempt: false,
    }
}

pub fn classes() -> BTreeMap<String, Class> {
    [
        class("code", SendOrder::SendThenRecord, Priority::High),
        class("receipt", SendOrder::SendThenRecord, Priority::Normal),
        class("marketing", SendOrder::RecordThenSend, Priority::Low),
    ]
    .into_iter()
    .map(|class| (class.name.clone(), class))
    .collect()
}
