//! Which notifications are tests of a provider, and so never fail over.

use std::time::Duration;

use belfry_domain::{Notification, SendOrder};

use crate::fixtures::{class, notification};

#[test]
fn a_callers_group_does_not_make_a_provider_test() {
    let mut record = notification(&class(SendOrder::SendThenRecord));
    record.class = "transactional".to_owned();
    record.group = Some(Notification::PROVIDER_TEST_GROUP.to_owned());
    record.expires_at = record.created_at.plus(Duration::from_secs(3_600));
    assert!(!record.is_provider_test());
    assert!(!serde_json::to_string(&record).unwrap().contains("provider_test"));
    assert!(Notification { provider_test: Some(true), ..record.clone() }.is_provider_test());

    // As version 0.4 stored a test.
    record.expires_at = record.created_at.plus(Duration::from_secs(120));
    assert!(record.is_provider_test());
    assert!(!Notification { provider_test: Some(false), ..record }.is_provider_test());
}
