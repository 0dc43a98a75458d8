//! Warnings about a workflow that is saved.

use std::sync::Arc;

use belfry_core::crypto::links::ClassPage;
use belfry_workflows::definitions::parse_workflow;
use belfry_workflows::step_warnings;
use serde_json::{Value, json};

use crate::harness::{Harness, WORKFLOW, delay, owner, send};

/// Returns the pointers of the warnings, separated by spaces. `transactional` offers an unsubscribe link.
async fn warned_fields(definition: &Value) -> String {
    let harness = Harness::new(&[mail()]).await;
    harness.policy.send_modify(|policy| {
        let page = ClassPage { offers_unsubscribe: true, ..ClassPage::default() };
        Arc::make_mut(policy).links.pages.insert("transactional".into(), page);
    });
    let workflow = parse_workflow(WORKFLOW, definition).unwrap();
    let catalog = harness.services.directory.catalog(&owner()).await.unwrap();
    let warnings = step_warnings(&harness.service.fetches, &owner(), &catalog, &workflow).await.unwrap();
    Vec::from_iter(warnings.into_iter().map(|warning| warning.pointer)).join(" ")
}

fn mail() -> Value {
    send("mail", "email", "welcome")
}

fn sms_if(condition: &str) -> Value {
    json!({"name": "sms", "if": condition, "send": {"channels": ["sms"], "template": "welcome"}})
}

#[tokio::test(start_paused = true)]
async fn a_fallback_that_is_always_or_never_sent_gets_a_warning() {
    let wait = |condition: &str| json!({"name": "wait", "wait_for": {"condition": condition, "timeout": "5m"}});
    for (steps, expected) in [
        (json!([mail(), sms_if("steps.mail.failed")]), "/steps/1/if"),
        (json!([mail(), delay("5m"), sms_if("steps.mail.failed")]), ""),
        (json!([mail(), wait("steps.mail.failed"), sms_if("steps.mail.failed")]), ""),
        (json!([send("push", "push", "welcome"), delay("5m"), sms_if("not steps.push.seen")]), ""),
        (json!([mail(), delay("5m"), sms_if("not steps.mail.delivered")]), "/steps/2/if"),
    ] {
        assert_eq!(warned_fields(&json!({"class": "receipt", "steps": steps})).await, expected, "{steps}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_second_send_that_if_past_does_not_skip_gets_a_warning() {
    let day = json!({"name": "day", "delay": {"until": "{{ data.at }}", "before": "1d", "if_past": "skip"}});
    let first = json!({"name": "first", "send": {"template": "welcome", "expires_at": "{{ data.at }}"}});
    for (steps, expected) in [
        (json!([day, first, mail()]), "/steps/2/if"),
        (json!([day, first, sms_if("not steps.day.past")]), ""),
        (json!([day, first, {"name": "stop", "stop_if": "steps.day.past"}, mail()]), ""),
        (json!([day, first, delay("1d"), mail()]), ""),
    ] {
        assert_eq!(warned_fields(&json!({"class": "receipt", "steps": steps})).await, expected, "{steps}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_local_time_without_a_zone_gets_a_warning() {
    for (step, expected) in [
        (json!({"name": "wait", "delay": {"local_time": "09:00"}}), "/steps/0/delay/local_time"),
        (json!({"name": "wait", "batch": {"window": "0 8 * * mon"}}), "/steps/0/batch/window"),
        (json!({"name": "wait", "batch": {"window": "10m"}}), ""),
    ] {
        let mut definition = json!({"class": "receipt", "steps": [step, mail()]});
        assert_eq!(warned_fields(&definition).await, expected);
        definition["zone"] = "UTC".into();
        assert_eq!(warned_fields(&definition).await, "");
    }
}

#[tokio::test(start_paused = true)]
async fn an_unsubscribe_or_a_mute_that_would_stop_too_much_gets_a_warning() {
    let code = json!({"name": "code", "send": {"class": "code", "template": "welcome"}});
    for (definition, expected) in [
        (json!({"class": "transactional", "steps": [mail()]}), "/steps/0/send/category"),
        (json!({"category": "transactional", "steps": [mail()]}), ""),
        (json!({"class": "transactional", "steps": [send("sms", "sms", "welcome")]}), ""),
        (json!({"class": "marketing", "steps": [mail()]}), ""),
        (json!({"class": "marketing", "steps": [mail(), code]}), "/steps/1/send/class"),
        (json!({"class": "code", "steps": [mail(), code]}), ""),
    ] {
        assert_eq!(warned_fields(&definition).await, expected, "{definition}");
    }
}
