use belfry_domain::workflow::{Definition, check_trigger};

use super::*;

/// Golden vectors: if an id changed, a step that is repeated after an upgrade would send a second message.
#[test]
fn ids_and_versions_never_change() {
    let trigger = TriggerId::from_idempotency_key("default", "live", "main", "comment-9");
    assert_eq!(trigger.to_string(), "trg_a9cca73765521c4aa6cbe920");
    assert_eq!(RunId::new(trigger, "ann").to_string(), "run_02b78b378f670297e4783c63");
    assert_eq!(RunId::new(trigger, "ann").notification_id("mail").to_string(), "ntf_dee4f9844dd124f41e27811f");
    assert_eq!(workflow(&[send("mail")]).version.to_string(), "d71a43c780ceb5b858a691ef");
}

#[test]
fn validation_errors_name_the_step_and_the_field() {
    for (fields, expected) in [
        (json!({}), "must have exactly one of"),
        (json!({"delay": "1m", "stop_if": "true"}), "must have exactly one of"),
        (json!({"delay": "soon"}), "`delay`: expected a duration"),
        (json!({"delay": "367d"}), "`delay`: must be from 1s to 366d"),
        (json!({"delay": {"local_time": "25:00"}}), "`delay.local_time`: expected a time of day"),
        (json!({"delay": {"local_time": "9am"}}), "`delay.local_time`: expected a time of day as HH:MM"),
        (json!({"delay": {"local_time": "9:00 am"}}), "`delay.local_time`: expected a time of day as HH:MM"),
        (json!({"delay": {"local_time": "0 9 * *"}}), "`delay.local_time`: invalid cron expression"),
        (
            json!({"batch": {"window": "9am"}}),
            "`batch.window`: expected a duration such as \"10m\", a time of day as HH:MM",
        ),
        (json!({"delay": {"duration": "1h", "until": "{{x}}"}}), "`delay`: must have"),
        (json!({"batch": {"window": "0 8 * * someday"}}), "`batch.window`: invalid cron expression"),
        (json!({"batch": {"window": "1m", "max_items": 0}}), "`batch.max_items`: must be from 1 to 1000"),
        (json!({"batch": {"window": "1m", "key": "data.id"}}), "`batch.key`: must contain an expression in braces"),
        (json!({"throttle": {"window": "32d"}}), "`throttle.window`: must be from 1s to 31d"),
        (json!({"send": {"template": "t", "channels": ["mail"]}}), "`send.channels`: unknown channel"),
        (json!({"send": {"template": "t"}, "if": " "}), "`if`: must be 1 to 1000 characters long"),
    ] {
        let mut step = fields;
        step["name"] = json!("bad");
        let errors = try_workflow(&[step, send("mail")]).unwrap_err();
        assert!(errors.len() == 1 && errors[0].starts_with(&format!("step `bad`: {expected}")), "{errors:?}");
    }
}

#[test]
fn invalid_combinations_of_steps_are_rejected() {
    let batch = |name: &str| json!({"name": name, "batch": {"window": "1m"}});
    assert!(try_workflow(&[send("a"), send("a")]).unwrap_err()[0].contains("the same name"));
    assert!(try_workflow(&[batch("a")]).unwrap_err()[0].contains("must have a `send` step"));
    assert!(try_workflow(&[batch("a"), batch("b"), send("c")]).is_ok());
    let with = |field: &str| [json!({"name": "a", "send": {"template": "t", field: "{{ data.id }}"}})];
    assert!(try_workflow(&with("collapse")).is_ok());
    assert!(try_workflow(&with("version")).unwrap_err()[0].contains("together with `collapse`"));
    let too_many_steps: Vec<Value> = (0..50).map(|number| send(&format!("s{number}"))).collect();
    assert!(try_workflow(&too_many_steps[..21]).unwrap_err()[0].contains("1 to 20 steps"));
    let in_arm = |count| try_workflow(&[json!({"name": "b", "branch": [{"steps": too_many_steps[..count]}]})]);
    assert!(in_arm(49).is_ok() && in_arm(50).is_err());
}

#[test]
fn trigger_data_is_validated_only_against_steps_that_can_run() {
    let throttle =
        |condition: &str| json!({"name": "once", "if": condition, "throttle": {"window": "1m", "key": "{{}}"}});
    let count_possible_sends = |steps: &[Value]| {
        let workflow = workflow(steps);
        check_trigger(&workflow, &FakeEvaluator, START).map(|sends| sends.len()).map_err(|error| error.to_string())
    };
    assert_eq!(
        count_possible_sends(&[throttle("true"), send("a")]),
        Err("step `once`: `throttle.key`: missing".into())
    );
    assert_eq!(count_possible_sends(&[throttle("false"), send("a")]), Ok(1));
    assert_eq!(count_possible_sends(&[send("a"), json!({"name": "stop", "stop_if": "true"}), send("b")]), Ok(1));
    assert_eq!(
        count_possible_sends(&[send("a"), json!({"name": "stop", "stop_if": "not steps.a.seen"}), send("b")]),
        Ok(2)
    );
    let bad_time = json!({"name": "wait", "delay": {"until": "{{tomorrow}}"}});
    assert!(
        count_possible_sends(&[bad_time, send("a")])
            .unwrap_err()
            .starts_with("step `wait`: `delay.until`: expected a time")
    );
}

#[test]
fn keep_messages_defaults_as_released_and_is_stored_only_if_given() {
    let reminder = json!({"name": "mail", "send": {"template": "t", "expires_at": "{{x}}"}});
    for (step, default) in [(send("mail"), true), (reminder, false)] {
        let implicit = workflow(&[step]);
        assert_eq!(implicit.keeps_messages(), default);
        assert!(json!(implicit.definition).get("keep_messages").is_none());
        for keeps in [true, false] {
            let definition = Definition { keep_messages: Some(keeps), ..implicit.definition.clone() };
            let explicit = Workflow::new("w", definition).unwrap();
            assert_eq!(explicit.keeps_messages(), keeps);
            assert_ne!(explicit.version, implicit.version);
        }
    }
}
