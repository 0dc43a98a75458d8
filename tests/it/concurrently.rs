//! Runs the cases of one test at the same time.

/// Runs `test` on each case in a thread of its own, so that cases that wait for timers wait together.
pub fn for_each_concurrently<T: Send>(cases: impl IntoIterator<Item = T>, test: impl Fn(T) + Sync) {
    let test = &test;
    std::thread::scope(|scope| {
        for case in cases {
            scope.spawn(move || test(case));
        }
    });
}
