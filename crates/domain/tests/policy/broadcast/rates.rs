//! Validation of a broadcast's [`belfry_domain::broadcast::Rate`], and the limiter that enforces it.

use std::time::Duration;

use belfry_domain::broadcast::{InvalidRateError, Rate, RowRateLimiter};
use proptest::prelude::*;

fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

#[test]
fn an_invalid_rate_names_the_offending_key() {
    let error_key = |rows, per| Rate::new(rows, per).map_err(|InvalidRateError { key: error_key, .. }| error_key);
    for invalid_value in [0, 1_000_001] {
        assert_eq!(error_key(invalid_value, ms(1_000)), Err("rows"));
    }
    for invalid_value in [ms(999), ms(86_400_001), Duration::from_micros(1_000_001)] {
        assert_eq!(error_key(1, invalid_value), Err("per"));
    }
    assert!(Rate::new(1, ms(1_000)).is_ok() && Rate::new(1_000_000, ms(86_400_000)).is_ok());
}

#[test]
fn rows_are_spread_evenly_and_idle_time_adds_only_a_small_burst() {
    let mut limiter = RowRateLimiter::new(Rate::new(10, ms(1_000)).unwrap(), ms(5_000));
    assert_eq!(limiter.available_rows(ms(4_999)), 0);
    assert_eq!(limiter.available_rows(ms(5_000)), 1, "a new limiter starts with one row");
    limiter.consume(1, ms(5_000));
    assert_eq!(
        (limiter.available_rows(ms(5_099)), limiter.available_rows(ms(5_100)), limiter.next_available_at()),
        (0, 1, ms(5_100))
    );
    assert_eq!(limiter.available_rows(ms(5_350)), 3);
    limiter.consume(3, ms(5_350));
    assert_eq!(limiter.next_available_at(), ms(5_400));
    // After an idle hour, only one second's worth of rows has accumulated.
    assert_eq!(limiter.available_rows(ms(3_600_000)), 11);
    limiter.consume(11, ms(3_600_000));
    assert_eq!(limiter.available_rows(ms(3_600_000)), 0);
    assert_eq!(limiter.next_available_at(), ms(3_600_100));
}

proptest! {
    /// Under any polling pattern, no interval has more rows than the rate allows, plus one second's burst and one row.
    #[test]
    fn the_limiter_never_exceeds_the_rate(
        rows in 1..5_000_u32,
        period_ms in 1_000..100_000_u64,
        waits_ms in prop::collection::vec(0..3_000_u64, 1..200),
    ) {
        let rate = Rate::new(rows, ms(period_ms)).unwrap();
        let mut limiter = RowRateLimiter::new(rate, ms(0));
        let (mut now, mut batches) = (0, Vec::new());
        for wait_ms in waits_ms {
            now += wait_ms;
            let row_count = limiter.available_rows(ms(now));
            if row_count > 0 {
                limiter.consume(row_count, ms(now));
            }
            batches.push((now, row_count));
        }
        prop_assert!(batches[0].1 > 0, "a new limiter allows a row");
        for start_index in 0..batches.len() {
            let mut total_rows = 0;
            for (at, row_count) in &batches[start_index..] {
                total_rows += row_count;
                let limit = (u128::from(at - batches[start_index].0) + 1_000) * u128::from(rows) / u128::from(period_ms) + 2;
                prop_assert!(u128::from(total_rows) <= limit, "{total_rows} of {limit} in {} ms", at - batches[start_index].0);
            }
        }
    }
}
