//! How children start and end, and what they inherit.

use belfry_test_support::wait::wait_until;
use rustix::process::{Signal, kill_process};
use serde_json::json;

use super::{Node, SLOW_TEXT, TIMEOUT, email, endless_data, send, stat_of_live_process};

#[test]
fn a_child_starts_on_first_use_inherits_nothing_and_is_replaced_when_killed() {
    let node = Node::start("60s");
    let tenant = node.operator();
    assert_eq!(node.children(), []);
    tenant.publish("note", "Hello {{ name }}");
    let [child] = node.children()[..] else { panic!("expected one child") };
    let directory = format!("/proc/{}", child.as_raw_nonzero());
    let environment = std::fs::read_to_string(format!("{directory}/environ"));
    if rustix::process::geteuid().is_root() {
        assert_eq!(environment.unwrap(), "MIMALLOC_ARENA_RESERVE=32MiB\0");
        for entry in std::fs::read_dir(format!("{directory}/fd")).unwrap() {
            let target = std::fs::read_link(entry.unwrap().path()).unwrap().display().to_string();
            assert!(target.starts_with("pipe:") || target == "/dev/null", "{target}");
        }
    } else {
        // Only root may inspect a process that cannot be dumped.
        assert_eq!(environment.unwrap_err().kind(), std::io::ErrorKind::PermissionDenied);
    }

    kill_process(child, Signal::KILL).unwrap();
    tenant.expect("POST", "/v1/notifications", &email("note", &json!({"name": "Ann"})));
    tenant.wait_for("/v1/outbox", "Hello Ann");
}

#[test]
fn a_request_whose_children_are_killed_from_outside_can_be_retried() {
    let node = Node::start("60s");
    let tenant = node.operator();
    tenant.publish("slow", SLOW_TEXT);
    let request = tenant.post_in_background("/v1/notifications", &email("slow", &endless_data()));
    node.wait_for_busy_children(1);
    wait_until("the request ends", TIMEOUT, || {
        node.children().into_iter().for_each(|child| kill_process(child, Signal::KILL).unwrap_or_default());
        request.is_finished().then_some(())
    });
    assert_eq!(request.join().unwrap(), Some(503));
}

#[test]
fn a_busy_child_ends_with_the_server() {
    let node = Node::start("60s");
    let tenant = node.operator();
    tenant.publish("slow", SLOW_TEXT);
    tenant.post_in_background("/v1/notifications", &email("slow", &endless_data()));
    node.wait_for_busy_children(1);
    let children = node.children();
    node.server.signal(Signal::KILL);
    // Shorter than the job's CPU limit, which would end the child too.
    wait_until("the children have ended", TIMEOUT / 6, || {
        children.iter().all(|child| stat_of_live_process(*child).is_none()).then_some(())
    });
}

#[test]
fn a_delivery_reuses_the_message_that_was_rendered_at_accept() {
    let node = Node::start("60s");
    let tenant = node.operator();
    tenant.publish("note", "Hello {{ name }}");
    let pause = tenant.expect("POST", "/v1/pauses", &json!({"what": "class", "name": "transactional"}));
    for name in ["Ann", "Bob"] {
        tenant.expect("POST", "/v1/notifications", &email("note", &json!({"name": name})));
    }
    node.children().into_iter().for_each(|child| kill_process(child, Signal::KILL).unwrap());
    wait_until("the children have ended", TIMEOUT, || node.children().is_empty().then_some(()));

    assert!(send(&tenant.request("DELETE", &format!("/v1/pauses/{}", pause["id"].as_str().unwrap()))).0 < 300);
    tenant.wait_for("/v1/outbox", "Hello Ann");
    tenant.wait_for("/v1/outbox", "Hello Bob");
    assert_eq!(node.children(), []);
}
