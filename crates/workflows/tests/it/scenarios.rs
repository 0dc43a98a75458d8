//! Scenarios, which play a workflow without a store.

use std::path::{Path, PathBuf};

use belfry_domain::workflow::{RunEnd, Workflow, explain_run};
use belfry_domain::{ChannelKind, UnixMs};
use belfry_templates::TemplateCatalog;
use belfry_workflows::definitions::{WorkflowFolder, parse_workflow, read_document};
use belfry_workflows::scenario::{MAX_SCENARIO_BYTES, PlayedMessage, Report, Scenario, play};
use serde_json::{Value, json};

fn examples_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples")
}

fn play_json(steps: &Value, scenario: &Value) -> (Workflow, Report) {
    let workflow = parse_workflow("w", &json!({"class": "transactional", "steps": steps})).unwrap();
    let report = play(&workflow, &Scenario::parse(scenario).unwrap()).unwrap();
    (workflow, report)
}

fn trigger(at: &str, key: &str) -> Value {
    json!({"at": at, "trigger": {"key": key, "cancel_key": key, "to": {"recipients": ["ann"]}, "data": {"id": key}}})
}

fn steps_with_batch(batch: &Value) -> Value {
    json!([{"name": "wait", "delay": "1m"}, {"name": "b", "batch": batch}, {"name": "mail", "send": {"template": "t"}}])
}

/// Returns the ids of the items in each message.
fn item_ids(report: &Report) -> Vec<String> {
    let ids = |message: &PlayedMessage| -> String {
        message.data["items"].as_array().unwrap().iter().map(|item| item["data"]["id"].as_str().unwrap()).collect()
    };
    report.messages.iter().map(ids).collect()
}

#[test]
fn the_examples_render_and_send_what_their_scenarios_expect() {
    let catalog = TemplateCatalog::load_with_built_in(&examples_dir().join("templates")).unwrap();
    let folder =
        WorkflowFolder::load(&examples_dir().join("workflows"), &["transactional", "digest", "marketing"]).unwrap();
    assert_eq!(folder.workflows().count(), 2);
    for workflow in folder.workflows() {
        let path = examples_dir().join(format!("workflows/scenarios/{}.toml", workflow.name));
        let scenario = Scenario::parse(&read_document(&path, MAX_SCENARIO_BYTES).unwrap()).unwrap();
        assert!(scenario.expected.as_ref().is_some_and(|expected| !expected.is_empty()));
        let mut report = play(workflow, &scenario).unwrap();
        report.render(&catalog, |_| ChannelKind::ALL.to_vec());
        assert_eq!(report.problems, Vec::<String>::new(), "{}", workflow.name);
        assert!(report.messages.iter().all(|message| message.rendered.is_some()), "{:?}", report.notes);
    }
}

#[test]
fn runs_that_wake_together_form_one_batch_and_a_duplicate_trigger_adds_nothing() {
    let events = ["a", "b", "b", "c"].map(|key| trigger("0s", key));
    let (_, report) = play_json(&steps_with_batch(&json!({"window": "10m"})), &json!({"events": events}));
    assert_eq!(item_ids(&report), ["abc"]);
}

#[test]
fn cancelling_an_item_leaves_the_others_and_an_empty_batch_sends_nothing() {
    for (cancelled, expected) in [(vec!["a"], vec!["bc"]), (vec!["b"], vec!["ac"]), (vec!["a", "b", "c"], vec![])] {
        let cancels = cancelled.iter().map(|key| json!({"at": "5m", "cancel": {"cancel_key": key}}));
        let events: Vec<Value> = ["a", "b", "c"].map(|key| trigger("0s", key)).into_iter().chain(cancels).collect();
        let (_, report) = play_json(&steps_with_batch(&json!({"window": "10m"})), &json!({"events": events}));
        assert_eq!(item_ids(&report), expected, "{cancelled:?}");
    }
}

#[test]
fn a_full_batch_closes_early_and_the_next_gets_a_whole_window() {
    let events = [trigger("0s", "a"), trigger("1m", "b"), trigger("2m", "c")];
    let expect = json!([
        {"at": "2m", "recipient": "ann", "step": "mail", "count": 2},
        {"at": "13m", "recipient": "ann", "step": "mail", "count": 1},
    ]);
    let steps = steps_with_batch(&json!({"window": "10m", "max_items": 2}));
    let (_, report) = play_json(&steps, &json!({"events": events, "expect": expect}));
    assert_eq!(report.problems, Vec::<String>::new());
}

#[test]
fn a_throttle_lets_one_run_pass_in_each_window() {
    let steps = json!([{"name": "once", "throttle": {"window": "1h"}}, {"name": "mail", "send": {"template": "t"}}]);
    let (_, report) =
        play_json(&steps, &json!({"events": [trigger("0s", "a"), trigger("59m", "b"), trigger("1h", "c")]}));
    let ends: Vec<_> = report.runs.iter().filter_map(|run| run.state.end()).collect();
    assert_eq!(ends, [RunEnd::Completed, RunEnd::Throttled, RunEnd::Completed]);
}

#[test]
fn explanation_of_a_skipped_step_includes_when_the_earlier_message_was_seen() {
    let steps = json!([
        {"name": "in_app", "send": {"template": "t", "channels": ["inbox"]}},
        {"name": "wait", "delay": "10m"},
        {"name": "mail", "if": "steps.in_app.sent and not steps.in_app.seen", "send": {"template": "t"}},
    ]);
    let events = json!([trigger("0s", "a"), {"at": "4m", "seen": {"recipient": "ann", "step": "in_app"}}]);
    let (workflow, report) = play_json(&steps, &json!({"start": "1970-01-01T10:00:00Z", "events": events}));
    let format_time = |at: UnixMs| format!("{:02}:{:02}", at.0 / 3_600_000, at.0 / 60_000 % 60);
    let sentences: Vec<String> =
        explain_run(&workflow, &report.runs[0].state, &format_time).into_iter().map(|step| step.sentence).collect();
    let expected = [
        "in_app sent at 10:00, seen in the app at 10:04",
        "wait waited until 10:10",
        "mail skipped: seen in the app at 10:04",
    ];
    assert_eq!(sentences, expected);
}

#[test]
fn bad_data_and_unmet_expectations_are_problems() {
    let scenario = json!({"events": [trigger("0s", "a")], "expect": [{"recipient": "ann", "step": "mail"}]});
    let (_, report) = play_json(&steps_with_batch(&json!({"window": "1m", "key": "{{ data.document }}"})), &scenario);
    assert!(report.problems[0].starts_with("trigger a is refused: step `b`: `batch.key`: `data.document` is missing"));
    assert!(report.problems[1].starts_with("expected but not sent: `mail` to ann at 2026-01-05T09:00:00"));
}

#[test]
fn scenario_errors_name_the_event() {
    for (event, expected) in [
        (json!({"at": "soon", "cancel": {"cancel_key": "a"}}), "event 1: `at`: expected"),
        (json!({"at": "1m"}), "event 1: must have exactly one of"),
        (json!({"sen": {}}), "unknown field `sen`"),
    ] {
        let problem = Scenario::parse(&json!({"events": [event]})).unwrap_err();
        assert!(problem.contains(expected), "{problem}");
    }
}

#[test]
fn only_the_channels_of_a_step_are_rendered() {
    let catalog = TemplateCatalog::built_in().unwrap();
    let mut event = trigger("0s", "a");
    event["trigger"]["data"]["title"] = json!("a".repeat(2_000));
    for (channels, problem_count) in [(json!(["email"]), 0), (json!(["sms"]), 1), (Value::Null, 0)] {
        let mut steps = steps_with_batch(&json!({"window": "1m"}));
        steps[2]["send"] = json!({"template": "digest", "channels": channels});
        let (_, mut report) = play_json(&steps, &json!({"events": [event]}));
        report.render(&catalog, |_| vec![ChannelKind::Email]);
        assert_eq!(report.problems.len(), problem_count, "{channels}: {:?}", report.problems);
    }
}

#[test]
fn each_of_two_conditional_batches_drops_what_was_seen() {
    let batch = |window: &str| json!({"window": window, "drop_if": "steps.in_app.seen"});
    let steps = json!([
        {"name": "in_app", "send": {"template": "t"}},
        {"name": "daily", "if": "data.id in 'ab'", "batch": batch("1d")},
        {"name": "weekly", "if": "data.id in 'cd'", "batch": batch("7d")},
        {"name": "mail", "send": {"template": "t"}},
    ]);
    let mut events = ["a", "b", "c", "d"].map(|key| trigger("0s", key)).to_vec();
    let seen = |key: &str| json!({"at": "1m", "seen": {"recipient": "ann", "step": "in_app", "trigger": key}});
    events.extend(["a", "c"].map(seen));
    let (_, mut report) = play_json(&steps, &json!({"events": events}));
    report.messages.retain(|message| message.step == "mail");
    assert_eq!(item_ids(&report), ["b", "d"]);
}

#[test]
fn two_batches_follow_receipts_mutes_and_a_change_of_frequency() {
    let batch = json!({"windows": {"daily": "08:00"}, "drop_muted": true, "drop_if": "steps.in_app.seen"});
    let steps = json!([
        {"name": "minute", "batch": {"window": "1m"}},
        {"name": "in_app", "send": {"template": "t"}},
        {"name": "later", "batch": batch},
        {"name": "mail", "send": {"template": "t", "category": "comments"}},
    ]);
    let mut events = [("0s", "a"), ("1s", "b"), ("5m", "c"), ("5m", "d"), ("9m", "e"), ("2h", "f")]
        .map(|(at, key)| trigger(at, key))
        .to_vec();
    events[3]["trigger"]["to"] = json!({"topics": ["doc"]});
    events.extend([
        json!({"at": "1h", "seen": {"recipient": "ann", "step": "in_app", "trigger": "a"}}),
        json!({"at": "1h", "mute": {"recipient": "ann", "topic": "doc"}}),
        json!({"at": "1h", "update": {"recipient": "ann", "frequency": {"comments": "instant"}}}),
    ]);
    let recipients = json!({"ann": {"frequency": {"comments": "weekly"}}});
    let (workflow, report) =
        play_json(&steps, &json!({"recipients": recipients, "topics": {"doc": ["ann"]}, "events": events}));
    assert_eq!(item_ids(&report), ["ab", "cd", "e", "f", "f", "ce"]);
    let steps =
        Vec::from_iter(report.runs.iter().flat_map(|run| explain_run(&workflow, &run.state, &|_| String::new())));
    for sentence in [
        "later passed: the recipient's frequency is instant",
        "later dropped from the batch: the recipient has muted or left the topic",
    ] {
        assert_eq!(steps.iter().filter(|step| step.sentence == sentence).count(), 1, "{sentence}");
    }
}

#[test]
fn a_cancellation_reaches_the_items_of_a_closed_batch() {
    let mut steps = steps_with_batch(&json!({"window": "1m"}));
    steps.as_array_mut().unwrap().insert(0, json!({"name": "first", "batch": {"window": "1m"}}));
    for (keys, expected) in [(vec!["a"], vec!["b"]), (vec!["a", "b"], vec![])] {
        let mut events = vec![trigger("1s", "a"), trigger("2s", "b")];
        events.extend(keys.iter().map(|key| json!({"at": "90s", "cancel": {"cancel_key": key}})));
        assert_eq!(item_ids(&play_json(&steps, &json!({"events": events})).1), expected);
    }
}

#[test]
fn reminders_are_replaced_skipped_expired_and_ended_by_events() {
    let steps = json!([
        {"name": "hour", "delay": {"until": "{{ data.at }}", "before": "1h", "if_past": "skip"}},
        {"name": "early", "send": {"template": "t"}},
        {"name": "late", "if": "steps.hour.past", "send": {"template": "t", "expires_at": "{{ data.at }}"}},
    ]);
    let workflow = parse_workflow("w", &json!({"class": "c", "exit_on": ["left"], "steps": steps})).unwrap();
    let book = |person: &str, time: &str| {
        let data = json!({"at": format!("2026-01-05T{time}:00Z")});
        json!({"trigger": {"to": {"recipients": [person]}, "cancel_key": person, "replace": true, "data": data}})
    };
    let scenario = json!({
        "events": [
            book("ann", "12:00"), book("ann", "14:00"), book("bob", "09:30"), book("cat", "08:00"), book("dan", "12:00"),
            {"at": "1m", "event": {"event": "left", "recipient": "dan"}},
        ],
        "expect": [{"recipient": "bob", "step": "late"}, {"at": "4h", "recipient": "ann", "step": "early"}],
    });
    let report = play(&workflow, &Scenario::parse(&scenario).unwrap()).unwrap();
    assert_eq!((report.messages.len(), report.problems), (2, Vec::<String>::new()));
    assert_eq!([0, 4].map(|run| report.runs[run].state.end()), [Some(RunEnd::Replaced), Some(RunEnd::Exited(0))]);
}

#[test]
fn sequenced_triggers_and_cancellations_leave_the_same_run_in_any_order() {
    let steps = json!([{"name": "wait", "delay": "1h"}, {"name": "mail", "send": {"template": "t"}}]);
    let sequenced = |sequence: i64| {
        let mut event = trigger("0s", &sequence.to_string());
        event["trigger"]["cancel_key"] = "invoice".into();
        event["trigger"]["replace"] = true.into();
        event["trigger"]["sequence"] = sequence.into();
        event
    };
    for (cancelled_through, expected) in [(2, vec!["3"]), (3, vec![]), (4, vec![])] {
        let cancel = json!({"cancel": {"cancel_key": "invoice", "sequence": cancelled_through}});
        let events = [sequenced(1), sequenced(3), cancel];
        for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
            let (_, report) = play_json(&steps, &json!({"events": order.map(|index: usize| &events[index])}));
            let ids = Vec::from_iter(report.messages.iter().map(|message| message.data["id"].as_str().unwrap()));
            assert_eq!(ids, expected, "{cancelled_through} {order:?}");
        }
    }
}

#[test]
fn a_sequence_is_refused_where_a_server_refuses_it() {
    let workflow = parse_workflow("w", &json!({"class": "c", "steps": [{"name": "a", "send": {"template": "t"}}]}));
    let workflow = workflow.unwrap();
    for event in [
        json!({"trigger": {"to": {"recipients": ["ann"]}, "cancel_key": "k", "sequence": 1}}),
        json!({"cancel": {"cancel_key": "k", "recipients": ["ann"], "sequence": 1}}),
    ] {
        let problem = play(&workflow, &Scenario::parse(&json!({"events": [event]})).unwrap()).unwrap_err();
        assert!(problem.starts_with("event 1: `sequence`"), "{problem}");
    }
}

#[test]
fn only_triggers_with_the_same_scope_share_a_batch() {
    let events = [("a", "one"), ("b", "two"), ("c", "one")].map(|(key, scope)| {
        let mut event = trigger("0s", key);
        event["trigger"]["scope"] = scope.into();
        event["trigger"]["reference"] = key.into();
        event
    });
    let mut batches = item_ids(&play_json(&steps_with_batch(&json!({"window": "1m"})), &json!({"events": events})).1);
    batches.sort();
    assert_eq!(batches, ["ac", "b"]);
}

#[test]
fn a_trigger_starts_at_its_time_unless_it_is_cancelled_first() {
    let later = |key| {
        let mut event = trigger("0s", key);
        event["trigger"]["start_at"] = json!("2026-01-07T09:00:00Z");
        event
    };
    let events = [later("a"), later("b"), json!({"at": "1d", "cancel": {"cancel_key": "b"}})];
    let scenario = json!({"start": "2026-01-05T09:00:00Z", "events": events});
    let (_, report) = play_json(&json!([{"name": "mail", "send": {"template": "t"}}]), &scenario);
    let [message] = &report.messages[..] else { panic!("{} messages", report.messages.len()) };
    let sent_at = belfry_request::instant::rfc3339(message.at);
    assert!(message.data["id"] == "a" && sent_at.starts_with("2026-01-07T09:00:00"), "{sent_at}");
}
