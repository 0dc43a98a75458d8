//! How concurrent fetches are shared between tenants, hosts and workflows.

use belfry_domain::UnixMs;
use belfry_workflows::fetches::slots::{Slots, Target};

#[test]
fn campaigns_leave_room_for_small_triggers_on_the_same_host() {
    let slots = Slots::default();
    let held = [("a", true), ("b", true), ("c", true), ("d", true), ("a", false)].map(|(workflow, is_bulk)| {
        let target = Target { workflow: workflow.into(), is_bulk, ..Target::default() };
        Vec::from_iter((0..20).filter_map(|_| slots.acquire(target.clone(), UnixMs(0)).ok()))
    });
    assert_eq!(held.map(|taken| taken.len()), [16, 16, 16, 0, 16]);
}

#[test]
fn tenants_with_many_slow_hosts_leave_room_for_the_others() {
    let slots = Slots::default();
    let take_all = |tenant: u8| {
        let acquire = |host: u8| {
            slots
                .acquire(Target { tenant: tenant.to_string(), host: host.to_string(), ..Target::default() }, UnixMs(0))
                .ok()
        };
        Vec::from_iter((0..70).filter_map(acquire))
    };
    let held = Vec::from_iter((0..10).map(take_all));
    assert_eq!(Vec::from_iter(held.iter().map(Vec::len)), [64, 64, 64, 64, 64, 64, 64, 64, 1, 1]);
    drop(held);
    assert_eq!(take_all(9).len(), 64);
}
