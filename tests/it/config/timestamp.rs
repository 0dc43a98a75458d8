//! Dates and times in the configuration.

use belfry::config::timestamp::ConfigTime;
use belfry_domain::UnixMs;

#[test]
fn dates_and_timestamps_are_parsed() {
    for (text, expected) in [
        ("2026-12-01", Some(1_796_083_200_000)),
        ("2026-12-01T08:00:00+01:00", Some(1_796_108_400_000)),
        ("2026-12-01T07:00:00Z", Some(1_796_108_400_000)),
        ("2026-12-01T07:00:00", None),
        ("2026-02-30", None),
        ("20261201", None),
        ("tomorrow", None),
        ("", None),
    ] {
        let parsed = serde_json::from_value::<ConfigTime>(text.into()).ok();
        assert_eq!(parsed, expected.map(UnixMs).map(ConfigTime), "{text}");
    }
}
