//! The two sizes of the load, crash and simulation tests. `scripts/test --full` sets `BELFRY_TEST_FULL`.

pub fn is_full_size() -> bool {
    std::env::var_os("BELFRY_TEST_FULL").is_some_and(|value| value == "1")
}

/// Chooses a number of kills, events or seeds. The default must still reach every case that the test is about.
pub fn sized<T>(default: T, full: T) -> T {
    if is_full_size() { full } else { default }
}
