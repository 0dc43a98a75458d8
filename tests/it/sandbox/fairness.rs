//! What other tenants can do while one tenant's job does not end. The CPU limit is too high to be reached, so a test
//! passes only if their work overtakes that job.

use serde_json::json;

use super::{Node, SLOW_TEXT, Tenant, email, endless_data, send};

fn save_workflow(tenant: &Tenant, condition: &str) {
    let steps = json!([{"name": "mail", "if": condition, "send": {"template": "note", "channels": ["email"]}}]);
    tenant.expect("PUT", "/v1/workflows/flow", &json!({"class": "transactional", "steps": steps}));
}

#[test]
fn slow_another_tenants_workflow_overtakes_a_run_whose_template_does_not_finish() {
    let node = Node::start("60s");
    let slow = node.tenant("slow");
    // The trigger is checked for a sample recipient, who has no time zone.
    slow.publish("note", &format!("{{% if belfry.time_zone %}}{SLOW_TEXT}{{% endif %}}Hello"));
    let other = node.operator();
    other.publish("note", "Not held up");
    for tenant in [&slow, &other] {
        save_workflow(tenant, "recipient.id == 'ann'");
        tenant.expect("PUT", "/v1/recipients/ann", &json!({"email": "ann@example.com", "time_zone": "Europe/Paris"}));
    }
    let trigger = json!({"to": {"recipients": ["ann"]}, "data": endless_data()});
    let id = slow.expect("POST", "/v1/workflows/flow/trigger", &trigger)["id"].take();
    node.wait_for_busy_children(1);

    other.expect("POST", "/v1/workflows/flow/trigger", &trigger);
    other.wait_for("/v1/outbox", "Not held up");
    let (_, runs) = send(&slow.request("GET", &format!("/v1/triggers/{}/runs", id.as_str().unwrap())));
    assert_eq!(runs["data"][0]["state"], "running", "{runs}");
}

#[test]
fn slow_a_stored_login_code_is_sent_while_other_tenants_occupy_every_shared_child() {
    let node = Node::start("60s");
    let other = node.operator();
    other.publish("login_code", "Your own code is {{ code }}");
    other.expect("PUT", "/v1/recipients/ann", &json!({"email": "ann@example.com"}));
    let slow_tenants = ["a", "b", "c"].map(|name| node.tenant(name));
    slow_tenants.iter().for_each(|tenant| tenant.publish("slow", SLOW_TEXT));
    let requests =
        slow_tenants.map(|tenant| tenant.post_in_background("/v1/notifications", &email("slow", &endless_data())));
    node.wait_for_busy_children(2);

    other.expect("POST", "/v1/codes", &json!({"recipient": "ann", "purpose": "login", "channels": ["email"]}));
    other.wait_for("/v1/outbox", "Your own code is");
    assert!(requests.iter().filter(|request| !request.is_finished()).count() >= 2);
}
