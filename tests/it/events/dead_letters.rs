//! Dead letters of both kinds (events and deliveries), and their redrives.

use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::wait_with_progress;
use serde_json::{Value, json};

use super::{ROUTE, TIMEOUT, login_event, notification_count, publish, source_config, start_node, wait_until_drained};
use crate::server::{KEY, LiveServer, on_both_stores, on_two_nodes};

pub(super) fn email_request(to: &str) -> Value {
    json!({"class": "receipt", "to": {"email": format!("{to}@example.com")}, "content": {"subject": "s", "text": "t"}})
}

fn wait_for_redrive_state(server: &LiveServer, redrive_path: &str, state: &str) -> Value {
    wait_with_progress(state, TIMEOUT, || {
        let redrive = server.get(redrive_path);
        if redrive["state"] == state { Ok(redrive) } else { Err(redrive) }
    })
}

fn create_redrive(server: &LiveServer, key: &str, body: &Value) -> String {
    let redrive_path = format!("/v1/redrives/{}", server.post("/v1/redrives", key, body)["id"].as_str().unwrap());
    wait_for_redrive_state(server, &redrive_path, "ready");
    redrive_path
}

fn post_redrive_action(server: &LiveServer, redrive_path: &str, action: &str) -> u16 {
    server.call("POST", &format!("{redrive_path}/{action}"), None, None).0
}

/// Redrives every dead letter that can be, and returns their number.
pub(super) fn redrive_all(server: &LiveServer) -> Value {
    let redrive_path = create_redrive(server, "all", &json!({}));
    assert_eq!(post_redrive_action(server, &redrive_path, "start"), 200);
    wait_for_redrive_state(server, &redrive_path, "done")["redriven"].take()
}

fn run_cli(server: &LiveServer, args: &str) -> String {
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_belfry"));
    belfry_test_support::programs::stdout_of(
        command.args(args.split(' ')).env("BELFRY_SERVER", server.url()).env("BELFRY_API_KEY", KEY),
    )
}

#[test]
fn slow_a_preview_counts_the_opt_out_of_the_recipient_who_has_the_address() {
    on_both_stores("", |server| {
        for name in ["ann", "bob"] {
            let mut request = email_request(&format!("{name}+sim-permanent"));
            request["class"] = json!("marketing");
            assert_eq!(server.wait_until_terminal(&server.send(name, &request))["state"], "failed");
            server.put(&format!("/v1/recipients/{name}"), &request["to"]);
        }
        server.put("/v1/preferences/ann", &json!({"every": {"all": false}}));
        let preview = server.get(&create_redrive(server, "k", &json!({})))["preview"].take();
        assert_eq!([&preview["safe"], &preview["suppressed"]], [1, 1], "{preview}");
    });
}

#[test]
fn slow_a_preview_counts_each_kind_and_only_the_previewed_set_is_redriven() {
    let broker = RedisServer::start_default();
    let class_and_cap_config = "[classes.receipt]\ncaps = ['one']\n[classes.security]\nresend_limit = 0\n\
        [caps.one]\nper = 'address'\nlimit = 1\nwindow = '1h'\non_limit = 'suppress'\n";
    let fixed_config = source_config(&broker.url(), "") + ROUTE + class_and_cap_config;
    on_both_stores(&fixed_config.replace("/email", "/emial"), |server| {
        let mut events = [0, 1, 2, 3, 4].map(login_event);
        events[1]["time"] = json!((jiff::Timestamp::now() - jiff::SignedDuration::from_hours(240)).to_string());
        publish(&broker.url(), events.into_iter().chain([json!("no event")]));
        wait_until_drained(&broker);
        server.reload(&fixed_config);
        server.wait_until_terminal(&server.send("full", &email_request("ann2")));
        server.post("/v1/suppressions", "k", &json!({"channel": "email", "address": "ann3@example.com"}));
        publish(&broker.url(), [login_event(4)]);
        wait_until_drained(&broker);
        let mut unknown_outcome_request = email_request("bob+sim-unknown");
        unknown_outcome_request["class"] = json!("security");
        assert_eq!(server.wait_until_terminal(&server.send("parked", &unknown_outcome_request))["state"], "parked");
        server.wait_until_terminal(&server.send("failed", &email_request("cy+sim-permanent")));

        let redrive_path = create_redrive(server, "k", &json!({"include": ["expired"]}));
        let expected_preview = json!({"safe": 2, "expired": 1, "over_cap": 1, "suppressed": 1, "already": 1, "impossible": 1,
            "may_repeat": 1, "cancelled": 0, "replaced": 0});
        assert_eq!((server.get(&redrive_path)["preview"].take(), notification_count(server)), (expected_preview, 4));
        assert_eq!(server.call("POST", "/v1/redrives", Some("k"), Some(&json!({}))).0, 422);
        let late_notification = server.wait_until_terminal(&server.send("late", &email_request("di+sim-permanent")));
        server.post("/v1/suppressions", "k", &json!({"channel": "email", "address": "ann0@example.com"}));
        assert_eq!(
            [post_redrive_action(server, &redrive_path, "resume"), post_redrive_action(server, &redrive_path, "start")],
            [409, 200]
        );
        let finished_redrive = wait_for_redrive_state(server, &redrive_path, "done");
        assert_eq!(["frozen", "redriven", "already", "left"].map(|name| &finished_redrive[name]), [4, 2, 1, 1]);
        assert_eq!(
            (server.wait_until_terminal(late_notification["id"].as_str().unwrap()), notification_count(server)),
            (late_notification, 6)
        );
    });
}

#[test]
fn slow_redrives_of_the_same_dead_letters_on_two_nodes_send_each_once() {
    let broker = RedisServer::start_default();
    let fixed_config = source_config(&broker.url(), "")
        + ROUTE
        + &ROUTE.replace("routes.r", "routes.copy").replace("'/data/email'", "'{{ data.email }}'");
    on_two_nodes(&fixed_config.replace("data.email", "data.emial"), |node_a, node_b| {
        publish(&broker.url(), (0..30).map(login_event).chain((0..150).map(|number| json!(number))));
        wait_until_drained(&broker);
        let listing = run_cli(&node_a, "dead-letters list --limit 1000");
        assert!(listing.contains(&format!("  {}  ", login_event(29)["id"].as_str().unwrap())), "{listing}");
        node_a.reload(&fixed_config);
        node_b.reload(&fixed_config);
        let redrive_paths = ["a", "b", "c", "d", "e"].map(|key| create_redrive(&node_a, key, &json!({"rate": 20})));
        redrive_paths
            .iter()
            .for_each(|redrive_path| assert_eq!(post_redrive_action(&node_b, redrive_path, "start"), 200));
        drop(node_b);
        for redrive_path in &redrive_paths {
            let finished_redrive = wait_for_redrive_state(&node_a, redrive_path, "done");
            assert_eq!(["found", "frozen"].map(|name| &finished_redrive[name]), [180, 30]);
        }
        assert_eq!(notification_count(&node_a), 60);
        assert_eq!(run_cli(&node_a, "dead-letters list --limit 1000").matches("evt_").count(), 150);
        let summary = run_cli(&node_a, "dead-letters redrive --kind event --yes");
        assert!(summary.contains("0 of 0 redriven, 0 already done, 150 left as dead letters"), "{summary}");
    });
}

#[test]
fn slow_the_cli_sends_a_canary_and_the_rest_only_on_request() {
    let broker = RedisServer::start_default();
    let fixed_config = source_config(&broker.url(), "") + ROUTE;
    let server = start_node(&fixed_config.replace("/email", "/emial"));
    publish(&broker.url(), (0..6).map(login_event));
    wait_until_drained(&broker);
    server.reload(&fixed_config);
    let run_dead_letters_command =
        |args: &str, id: &Value| run_cli(&server, &format!("dead-letters {args} {}", id.as_str().unwrap()));
    let first_id = |path: &str| server.get(path)["data"][0]["id"].take();
    assert!(run_dead_letters_command("show", &first_id("/v1/dead-letters")).contains("@example.com"));
    run_dead_letters_command("drop", &first_id("/v1/dead-letters"));
    assert!(run_cli(&server, "dead-letters redrive --source s --canary 2").contains("5 of 5 would be redriven"));
    for _ in 0..2 {
        assert!(
            run_dead_letters_command("start", &first_id("/v1/redrives"))
                .contains("The canary batch is done: 2 of 5 redriven")
        );
    }
    assert!(run_dead_letters_command("abort", &first_id("/v1/redrives")).contains("aborted"));
    assert_eq!(notification_count(&server), 2);
    run_cli(&server, "dead-letters redrive --reason emial --canary 1 --yes");
    assert!(run_dead_letters_command("resume", &first_id("/v1/redrives")).contains("done: 3 of 3 redriven"));
    assert_eq!((notification_count(&server), run_cli(&server, "dead-letters list")), (5, "No dead letters.".into()));
    assert!(run_cli(&server, "sources pause s --output json").contains("paused_since"));
}

#[test]
fn slow_an_event_without_a_time_cannot_be_redriven_once_its_dead_letter_outlives_the_window() {
    let broker = RedisServer::start_default();
    let short_window_config = "[classes.receipt]\ndedup_window = '2s'\nexpiry = '1s'\nlease = '1s'\nreceipt_window = '1s'\n\
        content_retention = '1s'\nretry = { base = '10ms', cap = '100ms' }\n";
    let fixed_config = source_config(&broker.url(), "") + ROUTE + short_window_config;
    let server = start_node(&fixed_config.replace("/email", "/emial"));
    broker.query::<()>(&["XADD", "e", "1-1", "data", &login_event(1).to_string()]);
    wait_until_drained(&broker);
    server.reload(&fixed_config);
    belfry_test_support::wait::wait_elapsed(std::time::Duration::from_secs(3));
    let redrive = server.get(&create_redrive(&server, "k", &json!({"include": ["expired"]})));
    assert_eq!([&redrive["preview"]["impossible"], &redrive["frozen"]], [1, 0]);
}

#[test]
fn an_event_for_a_missing_workflow_is_redriven_once_the_workflow_exists() {
    let broker = RedisServer::start_default();
    let route = "[routes.r]\ntype = '*'\nworkflow = 'tour'\nto.recipients = '/data/email'\n";
    let server = start_node(&(source_config(&broker.url(), "") + route));
    publish(&broker.url(), [login_event(0)]);
    wait_until_drained(&broker);
    assert_eq!(server.get(&create_redrive(&server, "early", &json!({})))["preview"]["impossible"], 1);

    let steps = json!([{"name": "mail", "send": {"template": "welcome"}}]);
    server.put("/v1/workflows/tour", &json!({"class": "receipt", "steps": steps}));
    let redrive_path = create_redrive(&server, "k", &json!({}));
    let trigger_count = || server.get("/v1/workflows/tour/triggers")["data"].as_array().unwrap().len();
    assert_eq!((server.get(&redrive_path)["preview"]["safe"].take(), trigger_count()), (json!(1), 0));
    assert_eq!(post_redrive_action(&server, &redrive_path, "start"), 200);
    assert_eq!(wait_for_redrive_state(&server, &redrive_path, "done")["redriven"], 1);
    assert_eq!((trigger_count(), server.get("/v1/dead-letters")["data"].take()), (1, json!([])));
}

#[test]
fn slow_expired_messages_are_sent_once_by_filter_however_often_that_is_asked() {
    let config = |expiry: &str| {
        format!(
            "[classes.receipt]\nexpiry = '{expiry}'\nlease = '1s'\nretry = {{ base = '10ms', cap = '100ms' }}\n\
             escalation = {{ first = 'email', then = [{{ after = '1s', unless = 'accepted', channel = 'sms' }}] }}\n"
        )
    };
    on_both_stores(&config("2s"), |server| {
        let pause = server.post("/v1/pauses", "-", &json!({"what": "class", "name": "receipt"}));
        let ids = ["ann", "bob", "cy"].map(|name| {
            let to = json!({"email": format!("{name}@example.com"), "phone": "+46701234567"});
            let content = json!({"subject": "Paid", "text": "Thanks", "sms": "Thanks"});
            server.send(name, &json!({"class": "receipt", "to": to, "content": content}))
        });
        for id in &ids {
            server.wait_for_deliveries(id, "all have expired", |delivery| delivery["state"] == "expired");
        }
        server.call("DELETE", &format!("/v1/pauses/{}", pause["id"].as_str().unwrap()), None, None);
        server.reload(&config("1h"));
        server.call("POST", &format!("/v1/notifications/{}/cancel", ids[2]), None, Some(&json!({})));

        let preview = run_cli(server, "dead-letters redrive --kind expired");
        assert!(preview.contains("2 of 6 would be redriven") && preview.contains("cancelled"), "{preview}");
        let paths = ["a", "b"].map(|key| create_redrive(server, key, &json!({"kind": "expired"})));
        assert_eq!(server.get(&paths[0])["preview"]["other_channel"], 2);
        paths.iter().chain(&paths).for_each(|path| assert_eq!(post_redrive_action(server, path, "start"), 200));
        let counts = paths.map(|path| wait_for_redrive_state(server, &path, "done")["redriven"].as_u64().unwrap());
        assert_eq!(counts.iter().sum::<u64>(), 2);
        for id in &ids[..2] {
            let deliveries = server.wait_until_terminal(id)["deliveries"].take();
            assert_eq!([&deliveries[0]["state"], &deliveries[1]["state"]], ["accepted", "expired"]);
        }
        assert_eq!(server.get(&create_redrive(server, "c", &json!({"kind": "expired"})))["frozen"], 0);
        assert_eq!(server.get("/v1/outbox")["messages"].as_array().unwrap().len(), 2);
    });
}
