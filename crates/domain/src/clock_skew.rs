//! Detects clock skew. With two clocks it is impossible to tell which is wrong; with three or more, the agreeing
//! majority is taken to be right.

/// Maximum difference, in milliseconds, between clocks that agree.
pub const MAX_SKEW_MS: i64 = 5_000;

/// Returns how far the local clock is ahead of the agreeing clocks in milliseconds, if those are a majority and it is
/// not one of them. All offsets are from the same reference clock, and `other_offsets_ms` excludes the local clock.
#[must_use]
pub fn skew_from_majority(local_offset_ms: i64, other_offsets_ms: &[i64]) -> Option<i64> {
    let mut clocks: Vec<i64> = other_offsets_ms.iter().copied().chain([local_offset_ms]).collect();
    clocks.sort_unstable();
    let group_starting_at = |start_index: usize| {
        let end = clocks.partition_point(|clock| clock.saturating_sub(clocks[start_index]) <= MAX_SKEW_MS);
        &clocks[start_index..end]
    };
    let largest_group = (0..clocks.len()).map(group_starting_at).max_by_key(|group| group.len())?;
    let (earliest, latest) = (*largest_group.first()?, *largest_group.last()?);
    let ahead_ms = local_offset_ms.saturating_sub(local_offset_ms.clamp(earliest, latest));
    (largest_group.len() * 2 > clocks.len() && ahead_ms.saturating_abs() > MAX_SKEW_MS).then_some(ahead_ms)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const HOUR_MS: i64 = 3_600_000;

    #[test]
    fn a_clock_outside_the_majority_is_skewed() {
        for (local, others, expected) in [
            // Only this node and the store: undecidable.
            (HOUR_MS, &[0][..], None),
            (0, &[], None),
            // With three clocks, the outlier is wrong.
            (HOUR_MS, &[0, 0], Some(HOUR_MS)),
            (-HOUR_MS, &[0, 100], Some(-HOUR_MS)),
            (0, &[HOUR_MS, 0], None),
            // The store's clock is wrong; the nodes continue.
            (HOUR_MS, &[0, HOUR_MS + 40], None),
            // All clocks differ, or they are split two against two.
            (HOUR_MS, &[0, -HOUR_MS], None),
            (HOUR_MS, &[HOUR_MS, 0, 0], None),
            (HOUR_MS, &[HOUR_MS, 0, 0, 0], Some(HOUR_MS)),
            (0, &[HOUR_MS, HOUR_MS, 0, 0], None),
            // At the tolerance limit.
            (MAX_SKEW_MS, &[0, 0], None),
            (MAX_SKEW_MS + 1, &[0, 0], Some(MAX_SKEW_MS + 1)),
            (MAX_SKEW_MS + 1, &[0, 200, 0], None),
            (i64::MAX, &[i64::MIN, i64::MIN], Some(i64::MAX)),
        ] {
            assert_eq!(skew_from_majority(local, others), expected, "{local} {others:?}");
        }
    }

    proptest! {
        #[test]
        fn a_majority_of_clocks_is_never_skewed(clocks in prop::collection::vec(-20_000i64..20_000, 1..12)) {
            let clocks_except = |index: usize| [&clocks[..index], &clocks[index + 1..]].concat();
            let skewed_count = (0..clocks.len())
                .filter(|index| skew_from_majority(clocks[*index], &clocks_except(*index)).is_some())
                .count();
            prop_assert!(skewed_count * 2 < clocks.len(), "{skewed_count} of {clocks:?}");
        }
    }
}
