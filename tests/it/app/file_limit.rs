//! How connections and streams share the limit on open files.

use belfry::app::file_limit::SocketBudget;

#[test]
fn the_budget_fits_the_file_limit() {
    let wanted = SocketBudget { connections: 1_024, spare_connections: 256, streams: 10_000 };
    assert_eq!([wanted.within(wanted.needed_files()), wanted.within(usize::MAX)], [wanted; 2]);
    assert_eq!(wanted.within(4_096), SocketBudget { streams: 1_792, ..wanted });
    assert_eq!(wanted.within(1_024), SocketBudget { connections: 320, spare_connections: 128, streams: 320 });
}
