//! Pauses, bulk cancellation, preferences, quiet hours and caps that involve a workflow.

use std::time::Duration;

use belfry_test_support::wait::wait_until;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use crate::server::{LiveServer, on_both_stores};

const INBOX_CONFIG: &str = "[channels.inbox]\nproviders = [\"bell\"]\n[providers.bell]\nkind = \"inbox\"\n";
const TIMEOUT: Duration = Duration::from_secs(60);

fn post(app: &LiveServer, path: &str, body: &Value) -> Value {
    let (status, response) = app.call("POST", path, Some("k"), Some(body));
    assert!(status < 300, "{response}");
    response
}

#[test]
fn a_workflow_adds_its_channel_to_preferences_and_can_be_paused_and_cancelled() {
    on_both_stores(INBOX_CONFIG, |app| {
        let steps = json!([
            {"name": "now", "send": {"channels": ["inbox"], "template": "welcome"}},
            {"name": "wait", "delay": "1d"},
            {"name": "later", "send": {"channels": ["inbox"], "template": "welcome"}},
        ]);
        app.put("/v1/workflows/tour", &json!({"class": "transactional", "steps": steps}));
        let preferences = app.get("/v1/preferences/ann");
        let classes = preferences["effective"].as_array().unwrap();
        let classes_with_inbox: Vec<_> = classes.iter().filter(|class| class["channels"]["inbox"] == true).collect();
        assert_eq!((classes_with_inbox.len(), &classes_with_inbox[0]["category"]), (1, &json!("transactional")));

        assert_eq!(post(app, "/v1/pauses", &json!({"what": "workflow", "name": "tour"}))["what"], "workflow");
        let body = json!({"to": {"recipients": ["ann"]}, "data": {"title": "Plan"}});
        let trigger = post(app, "/v1/workflows/tour/trigger", &body);
        let search = |workflow: &str| post(app, "/v1/notifications/search", &json!({"workflow": workflow}));
        wait_until("the first step's delivery is held", TIMEOUT, || {
            (search("tour")["data"][0]["state"] == "deferred").then_some(())
        });
        assert_eq!(search("other")["data"], json!([]));
        let unrelated_request = json!({"class": "transactional", "to": {"email": "bob@example.com"},
            "content": {"subject": "S", "text": "T"}});
        assert_eq!(app.wait_until_terminal(&app.send("unrelated", &unrelated_request))["state"], "accepted");

        let cancellation =
            post(app, "/v1/cancellations", &json!({"filter": {"workflow": "tour"}, "why": "wrong text"}));
        // The delivery is in flight if a worker is checking the pause again at this moment.
        let stopped_count = cancellation["cancelled"].as_u64().unwrap() + cancellation["in_flight"].as_u64().unwrap();
        assert_eq!((&cancellation["notifications"], stopped_count), (&json!(1), 1), "{cancellation}");
        assert_eq!(cancellation["cancelled_triggers"], json!([trigger["id"]]));
    });
}

/// Defines the workflow `mail`, whose only step sends an email.
fn define_mail_workflow(app: &LiveServer) {
    let step = json!({"name": "mail", "send": {"channels": ["email"], "template": "welcome"}});
    app.put("/v1/workflows/mail", &json!({"class": "transactional", "steps": [step]}));
}

/// Triggers the workflow `mail` for one recipient, and returns the id of its step's notification.
fn send_by_workflow(app: &LiveServer, key: &str, recipient: &str) -> String {
    let trigger = app.post("/v1/workflows/mail/trigger", key, &json!({"to": {"recipients": [recipient]}}));
    let path = format!("/v1/triggers/{}/runs", trigger["id"].as_str().unwrap());
    wait_until("the step has a notification", TIMEOUT, || {
        let runs = app.get(&path);
        runs["data"][0]["steps"][0]["notification"].as_str().map(str::to_owned)
    })
}

#[test]
fn a_send_step_waits_for_the_end_of_its_recipients_quiet_hours() {
    let (now, hour) = (Timestamp::now(), SignedDuration::from_hours(1));
    let [from, to] = [now - hour, now + hour].map(|at| at.strftime("%H:%M").to_string());
    let config = format!("[classes.transactional]\nquiet_hours = {{ from = '{from}', to = '{to}', zone = 'UTC' }}\n");
    let ends_at = Timestamp::from_second((now + hour).as_second().div_euclid(60) * 60).unwrap();
    on_both_stores(&config, |app| {
        define_mail_workflow(app);
        for (recipient, zone) in [("ann", "Africa/Abidjan"), ("bob", "Asia/Kolkata")] {
            app.put(&format!("/v1/recipients/{recipient}"), &json!({"email": "x@example.com", "time_zone": zone}));
        }
        let id = send_by_workflow(app, "quiet", "ann");
        let notification =
            app.wait_for_deliveries(&id, "the delivery is deferred", |delivery| delivery["state"] == "deferred");
        let delivery = &notification["deliveries"][0];
        assert_eq!(delivery["reason"], "Waiting for the end of the recipient's quiet hours.");
        assert_eq!(delivery["due_at"].as_str().unwrap().parse::<Timestamp>().unwrap(), ends_at);
        assert_eq!(delivery["attempts"], 0);
        assert_eq!(app.wait_until_terminal(&send_by_workflow(app, "awake", "bob"))["state"], "accepted");
    });
}

#[test]
fn a_send_step_shares_its_recipients_cap_with_other_notifications() {
    let config = "[classes.transactional]\ncaps = ['two']\n\
        [caps.two]\nper = 'recipient'\nlimit = 2\nwindow = '1h'\non_limit = 'suppress'\n";
    on_both_stores(config, |app| {
        define_mail_workflow(app);
        // Both recipients have the same address, so only their ids distinguish them.
        for recipient in ["ann", "bob"] {
            app.put(&format!("/v1/recipients/{recipient}"), &json!({"email": "x@example.com"}));
        }
        let direct_request = json!({"class": "transactional", "to": {"recipient": "ann"}, "channels": ["email"],
            "content": {"subject": "S", "text": "T"}});
        assert_eq!(app.wait_until_terminal(&app.send("direct", &direct_request))["state"], "accepted");
        assert_eq!(app.wait_until_terminal(&send_by_workflow(app, "second", "ann"))["state"], "accepted");

        let capped_notification = app.wait_until_terminal(&send_by_workflow(app, "third", "ann"));
        let delivery = &capped_notification["deliveries"][0];
        assert_eq!(
            (&delivery["state"], &delivery["attempts"]),
            (&json!("suppressed"), &json!(0)),
            "{capped_notification}"
        );
        assert!(delivery["reason"].as_str().unwrap().contains("the cap \"two\""), "{capped_notification}");
        assert_eq!(app.wait_until_terminal(&send_by_workflow(app, "other", "bob"))["state"], "accepted");
    });
}
