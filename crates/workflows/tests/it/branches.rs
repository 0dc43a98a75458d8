//! Definitions with branches, waits and fetches, and how they play in a scenario.

use belfry_domain::workflow::{RunState, Workflow, explain_run};
use belfry_workflows::definitions::{check_classes, parse_workflow};
use belfry_workflows::scenario::{Report, Scenario, play};
use serde_json::{Value, json};

fn mail(name: &str) -> Value {
    crate::harness::send(name, "email", "t")
}

pub fn branch(name: &str, condition: &str, then: &[Value], otherwise: &[Value]) -> Value {
    json!({"name": name, "branch": [{"if": condition, "steps": then}, {"steps": otherwise}]})
}

fn batch(name: &str) -> Value {
    json!({"name": name, "batch": {"window": "1m"}})
}

fn workflow(steps: &[Value]) -> Workflow {
    parse_workflow("w", &json!({"class": "c", "steps": steps})).unwrap()
}

fn trigger(kind: u8) -> Value {
    json!({"trigger": {"to": {"recipients": ["ann"]}, "data": {"kind": kind}}})
}

fn play_json(steps: &[Value], scenario: &Value) -> Report {
    let report = play(&workflow(steps), &Scenario::parse(scenario).unwrap()).unwrap();
    for run in &report.runs {
        assert_eq!(RunState::from_bytes(&run.state.to_bytes()).as_ref(), Some(&run.state));
    }
    report
}

/// Lists the messages as `step` or `step*items`.
fn sent(steps: &[Value], events: &[Value]) -> String {
    let report = play_json(steps, &json!({"events": events}));
    assert_eq!(report.problems, [""; 0]);
    let names = report
        .messages
        .iter()
        .map(|message| message.count.map_or(message.step.clone(), |count| format!("{}*{count}", message.step)));
    Vec::from_iter(names).join(" ")
}

#[test]
fn the_first_true_arm_runs_and_the_run_continues_after_the_branch() {
    let inner = branch("inner", "data.kind == 1", &[mail("a")], &[]);
    let arms =
        json!([{"if": "data.kind < 3", "steps": [inner, mail("b")]}, {"if": "data.kind < 4", "steps": [mail("c")]}]);
    let steps = [json!({"name": "outer", "if": "data.kind", "branch": arms}), mail("z")];
    assert_eq!([0, 1, 2, 3, 4].map(|kind| sent(&steps, &[trigger(kind)])), ["z", "a b z", "b z", "c z", "z"]);
}

#[test]
fn batches_work_inside_before_and_after_an_arm() {
    let events = [1, 2, 1].map(trigger);
    let with_arm = |then: &[Value]| branch("kind", "data.kind == 1", then, &[mail("b")]);
    assert_eq!(sent(&[with_arm(&[batch("x"), mail("a")]), mail("z")], &events), "b z*1 a*2 z*2");
    assert_eq!(sent(&[with_arm(&[batch("x")]), mail("z")], &events), "b z*1 z*2");
    assert_eq!(sent(&[batch("x"), with_arm(&[mail("a")])], &events), "a*3");
    let hourly = json!({"name": "y", "batch": {"window": "1h"}});
    assert_eq!(sent(&[with_arm(&[batch("x"), mail("a")]), hourly, mail("z")], &events), "b a*2 z*3");
}

#[test]
fn a_trigger_is_checked_only_against_what_its_own_data_reaches() {
    let keyed = |key: &str| json!({"name": "once", "throttle": {"window": "1m", "key": key}});
    let guarded = |condition| branch("kind", condition, &[keyed("{{ data.id }}")], &[]);
    let fetch = json!({"name": "get", "fetch": {"url": "https://a.example/{{ recipient.id }}"}});
    let stop = branch("end", "data.kind == 2", &[json!({"name": "stop", "stop_if": "true"})], &[]);
    for (steps, is_refused) in [
        (vec![guarded("data.kind == 2")], true),
        (vec![guarded("recipient.locale")], true),
        (vec![guarded("data.kind == 1")], false),
        (vec![guarded("data.kind == 1 and recipient.locale")], false),
        (vec![batch("x"), guarded("data.kind == 1")], false),
        (vec![stop, keyed("{{ data.id }}")], false),
        (vec![keyed("{{ steps.get.data.id }}")], false),
        (vec![guarded("steps.get.data.id > 7")], false),
    ] {
        let steps = [vec![fetch.clone()], steps, vec![mail("z")]].concat();
        let report = play_json(&steps, &json!({"events": [trigger(2)], "fetch": {"get": {"data": {"id": 7}}}}));
        assert_eq!(
            [report.runs.is_empty(), !report.problems.is_empty()],
            [is_refused; 2],
            "{steps:?}: {:?}",
            report.problems
        );
    }
}

#[test]
fn a_scenario_supplies_events_clicks_and_responses_and_each_step_is_explained() {
    let steps = [
        json!({"name": "get", "fetch": {"url": "https://a.example", "on_error": "continue"}}),
        mail("hello"),
        json!({"name": "read", "wait_for": {"condition": "steps.hello.seen", "timeout": "5m"}}),
        json!({"name": "click", "wait_for": {"condition": "steps.hello.clicked", "timeout": "1d"}}),
        json!({"name": "pay", "wait_for": {"event": "paid", "timeout": "1d"}}),
        branch("big", "steps.pay.data.sum > 9 and steps.get.failed", &[], &[mail("more")]),
        json!({"name": "end", "stop_if": "steps.hello.opened"}),
    ];
    let hello = json!({"recipient": "ann", "step": "hello"});
    let paid = json!({"event": "paid", "recipient": "ann", "data": {"sum": 10}});
    let events =
        json!([trigger(1), {"at": "1m", "opened": hello}, {"at": "7m", "clicked": hello}, {"at": "9m", "event": paid}]);
    let state = play_json(&steps, &json!({"events": events, "fetch": {"get": {"failed": true}}})).runs.remove(0).state;
    let explained =
        explain_run(&workflow(&steps), &state, &|at| (at.since(state.started_at).as_secs() / 60).to_string());
    assert_eq!(
        Vec::from_iter(explained.into_iter().map(|step| step.sentence)),
        [
            "get continued without a response after 1 attempt: the target answered HTTP 400",
            "hello sent at 0, opened at 1, clicked at 7",
            "read timed out at 5 without `steps.hello.seen`",
            "click matched `steps.hello.clicked` at 7",
            "pay matched the event `paid` at 9",
            "big took path 1: `steps.pay.data.sum > 9 and steps.get.failed` was true",
            "more is on a path that was not taken",
            "end ended the run: hello was opened at 1",
        ]
    );
    assert_eq!(state.records[7].at.since(state.started_at).as_secs(), 540);
}

#[test]
fn mistakes_in_an_arm_are_reported_at_their_field() {
    let wait = |condition| json!({"wait_for": {"condition": condition, "timeout": "1m"}});
    let fetch = |url| json!({"fetch": {"url": url}});
    for (mut step, field, problem) in [
        (json!({"send": {"template": 1}}), "send/template", "expected a string"),
        (json!({"send": {"template": "t", "class": "nope"}}), "send/class", "unknown class"),
        (json!({"stop_if": "steps.sibling.seen"}), "stop_if", "is not an earlier"),
        (json!({"stop_if": "steps.first.matched"}), "stop_if", "unknown step field"),
        (json!({"branch": [{"steps": []}, {"steps": []}]}), "branch/0/if", "is required"),
        (json!({"branch": [{"if": "dta.x", "steps": []}]}), "branch/0/if", "unknown variable"),
        (json!({"wait_for": {"timeout": "1m"}}), "wait_for", "exactly one"),
        (wait("data.x"), "wait_for/condition", "earlier message"),
        (wait("steps.first.seen or recipient.locale"), "wait_for/condition", "wait for an event"),
        (fetch("https://a.example{{ data.x }}"), "fetch/url", "only in its path"),
        (fetch("https://user:secret@a.example/"), "fetch/url", "password"),
        (fetch("https://a.example/{% if x %}"), "fetch/url", "percent-encoded"),
        (fetch("https://a.example/{{ steps.first.seen }}"), "fetch/url", "can change"),
    ] {
        step["name"] = json!("bad");
        let steps = [mail("first"), branch("b", "true", &[mail("sibling")], &[step])];
        let result = parse_workflow("w", &json!({"class": "c", "steps": steps}));
        let found = result.map_or_else(|problems| problems, |workflow| check_classes(&workflow, &["c"])).remove(0);
        assert_eq!(found.pointer, format!("/steps/1/branch/1/steps/0/{field}"));
        assert!(found.detail.starts_with("step `bad`") && found.detail.contains(problem), "{}", found.detail);
    }
}

#[test]
fn a_result_cannot_be_read_across_a_batch() {
    let get = json!({"name": "get", "fetch": {"url": "https://a.example"}});
    let stop = json!({"name": "stop", "stop_if": "steps.get.failed"});
    let keyed = json!({"name": "y", "batch": {"window": "1m", "key": "{{ steps.get.data.id }}"}});
    for (steps, is_valid) in [
        (json!([get, keyed, mail("z")]), true),
        (json!([get, batch("x"), stop, mail("z")]), false),
        (json!([batch("x"), get, keyed, mail("z")]), false),
    ] {
        assert_eq!(parse_workflow("w", &json!({"class": "c", "steps": steps})).is_ok(), is_valid, "{steps}");
    }
}

#[test]
fn arms_are_part_of_the_version() {
    let inside = workflow(&[branch("b", "true", &[], &[mail("a")])]);
    assert_ne!(inside.version, workflow(&[branch("b", "true", &[], &[]), mail("a")]).version);
}

#[test]
fn a_click_counts_as_an_open() {
    let steps = [
        mail("hello"),
        json!({"name": "open", "wait_for": {"condition": "steps.hello.opened", "timeout": "1d"}}),
        json!({"name": "end", "stop_if": "steps.open.matched"}),
        mail("reminder"),
    ];
    let click = json!({"at": "1m", "clicked": {"recipient": "ann", "step": "hello"}});
    let sent = [json!([trigger(1)]), json!([trigger(1), click])]
        .map(|events| play_json(&steps, &json!({"events": events})).runs[0].state.sends().count());
    assert_eq!(sent, [2, 1]);
}
