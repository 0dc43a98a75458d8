use belfry_domain::workflow::Workflow;
use serde_json::json;

use super::*;

const VARIABLES: RunVariables<'static> = RunVariables {
    data: r#"{"total": 99.50, "price": "9.50", "document": 7, "tags": ["a"], "secret": "hunter2", "nothing": null}"#,
    recipient: Some(r#"{"id": "ann", "attributes": {"plan": "pro"}}"#),
    actor: Some("bob"),
    brand: None,
    items: None,
    results: None,
};

/// Returns the expression errors in a workflow that has a send step named `in_app`, followed by `steps`.
fn expression_errors(steps: &[serde_json::Value]) -> Vec<String> {
    let steps = [&[json!({"name": "in_app", "send": {"template": "t"}})], steps].concat();
    let definition = serde_json::from_value(json!({"class": "c", "steps": steps})).unwrap();
    check_expressions(&Workflow::new("w", definition).unwrap()).iter().map(ToString::to_string).collect()
}

#[test]
fn conditions_read_data_recipient_actor_and_steps() {
    let steps = [StepFacts { name: "in_app", values: [true, true, false, false, false, false] }];
    for (condition, expected) in [
        ("data.total > 99 and data.total < 99.6", true),
        ("'a' in data.tags", true),
        ("data.urgent", false),
        ("data.kind | default('x') == 'x'", true),
        ("recipient.attributes.plan == 'pro' and recipient.id != actor", true),
        ("recipient.attributes.team == 'red' or recipient.locale == 'de'", false),
        ("'plan' in recipient.attributes and 'team' not in recipient.attributes", true),
        ("brand == 'acme'", false),
        ("data.price > 100", false),
        ("data.price == 9.5 and data.price < data.total", true),
        ("recipient.attributes['digest-mode'] == 'daily' or recipient.attributes[actor] == 'x'", false),
        ("'beta' not in recipient.attributes.tags and recipient.attributes.tags | length == 0", true),
        ("recipient.attributes.age < 18 or recipient.attributes.age >= 18", false),
        ("'n' in recipient.attributes.team | lower", false),
        ("data.nothing | default(3) > 2", true),
        ("recipient.attributes.a|trim!='' or data.nothing | trim != ''", false),
        ("data.nothing is defined and data.nothing > 0", false),
        ("recipient.attributes.a | lower in 'gold,silver' or recipient.attributes.a | lower < 'm'", false),
        ("(recipient.attributes.a or recipient.attributes.b) > 3 or recipient.attributes.a | trim > 3", false),
        ("recipient.attributes.a is startingwith 'N' or recipient.attributes.a | first == 'x'", false),
        ("'beta' not in recipient.attributes.tags | lower | trim", true),
        ("{'a': {'b': '}} &&'}}.a.b == '}} &&'", true),
        ("steps.in_app.delivered and not steps.in_app.seen", true),
        ("count == 1 and items[0].data.document == 7", true),
    ] {
        assert_eq!(RunEvaluator::new(&VARIABLES).condition(condition, &steps), Ok(expected), "{condition}");
    }
}

#[test]
fn step_data_is_optional_at_any_depth() {
    let present = r#"{"total": 2, "a": {"b": "xy"}, "rows": [{"n": 3}]}"#;
    for data in [present, "{}", "null", "[]", r#"{"total": null, "a": 1, "rows": []}"#] {
        let results = format!(r#"{{"w": {{"data": {data}}}}}"#);
        let evaluator = RunEvaluator::new(&RunVariables { results: Some(&results), ..VARIABLES });
        for condition in [
            "D.total > 1",
            "1 < D.total <= 2",
            "D.a.b",
            "(D.a).b == 'xy'",
            "D['a']['b'] is defined",
            "'x' in D.a.b | lower",
            "D.a.b and D.a.b[:1] == 'x'",
            "D.rows[0].n > D.total",
            "D.rows[-1]['n'] > 2",
            "D.rows.0",
            "D.rows | length > 0",
            "D.rows[0].n | default(0) + 1 == 4",
        ] {
            let condition = condition.replace('D', "steps.w.data");
            assert_eq!(evaluator.condition(&condition, &[]), Ok(data == present), "{condition} with {data}");
        }
    }
}

#[test]
fn a_recipient_without_attributes_compares_as_none() {
    let evaluator = RunEvaluator::new(&RunVariables { recipient: None, ..VARIABLES });
    assert_eq!(evaluator.condition("recipient.attributes.plan == 'pro'", &[]), Ok(false));
}

#[test]
fn an_attribute_that_says_false_is_false() {
    for (text, expected) in [("False", false), ("true", true)] {
        let recipient = format!(r#"{{"attributes": {{"ok": "{text}"}}}}"#);
        let evaluator = RunEvaluator::new(&RunVariables { recipient: Some(&recipient), ..VARIABLES });
        for condition in ["OK", "OK and 1", "data.absent or OK", "not not OK", "OK == true", "OK != false"] {
            let condition = condition.replace("OK", "recipient.attributes.ok");
            assert_eq!(evaluator.condition(&condition, &[]), Ok(expected), "{condition}");
        }
    }
}

/// Evaluates a condition in which `A` is an attribute with this value.
fn evaluate_with(value: &str, condition: &str) -> Result<bool, String> {
    let recipient = json!({"locale": "no", "attributes": {"a": value}}).to_string();
    let evaluator = RunEvaluator::new(&RunVariables { recipient: Some(&recipient), ..VARIABLES });
    evaluator.condition(&condition.replace('A', "recipient.attributes.a"), &[]).map_err(|error| error.problem)
}

#[test]
fn an_attribute_is_a_flag_in_any_common_spelling() {
    for (values, expected) in [(["0", "f", "No", "OFF", "0.0"], false), (["1", "t", "Yes", "on", "ja"], true)] {
        for value in values {
            for condition in [
                "A",
                "A and 1",
                "1 and A",
                "A or data.absent",
                "not (not A)",
                "A | trim",
                "A | bool",
                "recipient['attributes']['a']",
                "true if A else false",
                "A == true",
                "A != false",
            ] {
                assert_eq!(evaluate_with(value, condition), Ok(expected), "{condition} with {value}");
            }
        }
    }
    for condition in ["(A or 'SE') == 'NO'", "A is not none", "A != 'no'", "recipient.locale", "A | length"] {
        assert_eq!(evaluate_with("NO", condition), Ok(true), "{condition}");
    }
}

#[test]
fn dates_times_and_versions_compare_by_meaning() {
    for (value, condition) in [
        ("25.11.2025", "A < '2026-01-01'"),
        ("04.03.2027", "A >= '2026-01-01'"),
        ("11/25/2025", "A < '2026-01-01' and A == '2025-11-25'"),
        ("2026-01-01T10:00:00Z", "A <= '2026-01-01' and A == '2026-01-01' and not A > '2026-01-01'"),
        ("2026-01-01 10:00", "A > '2026-01-01T09:00:00'"),
        ("2026-01-01T10:00:00+02:00", "A < '2026-01-01T09:00:00Z' and A == '2026-01-01T08:00:00.000Z'"),
        ("4 Mar 2027", "A > '2026-01-01' and A == '2027-03-04'"),
        ("10.11.12", "A < '11.10.12' and A > '9.12.12'"),
        ("1790000000", "A > '2026-01-01' and A < '2027-01-01'"),
        ("9:30", "A < '10:00' and A == '09:30:00'"),
        ("1:00 PM", "A > '12:30' and A > '12:30 am'"),
        ("2.4.0", "A < '2.5.0' and A < '2.10' and A < 3"),
        ("2.11.0", "A > '2.5.0' and A > '2.5' and A < '10.0.0'"),
        ("v10.0", "A > '2.5.0'"),
        ("2.5", "A >= '2.5.0' and A > 2.11"),
        ("2.5.0-beta.10", "A < '2.5.0' and A > '2.5.0-beta.2'"),
        ("2.5.0+7", "A >= '2.5.0' and A != '2.5.0+8'"),
        ("007", "A != '7'"),
        ("gold", "A < 'silver'"),
    ] {
        assert_eq!(evaluate_with(value, condition), Ok(true), "{condition} with {value}");
    }
    let problem = evaluate_with("03/04/2027", "A > '2027-03-15'").unwrap_err();
    assert!(problem.contains("day and month could be swapped") && !problem.contains("03/04"), "{problem}");
    assert_eq!(evaluate_with("03/04/2027", "A > '2026-01-01'"), Ok(true), "either reading gives the same result");
}

#[test]
fn the_attributes_that_a_condition_reads_are_listed_with_their_tests() {
    let condition = "recipient.attributes.a != 'x' and 3 < recipient.attributes['b c'] or \
        recipient.attributes.d in ['y'] or recipient.attributes.e | lower == 'z' or 'f' in recipient.attributes";
    let uses = Vec::from_iter(attribute_uses(condition).into_iter().map(|found| (found.name, found.test)));
    let equals = |text: &str| Some(AttributeTest::EqualsText(text.into()));
    let expected = [
        ("a", equals("x")),
        ("b c", Some(AttributeTest::OrderedWithNumber)),
        ("d", equals("y")),
        ("e", None),
        ("f", None),
    ];
    assert_eq!(uses, expected.map(|(name, test)| (name.to_owned(), test)));
}

#[test]
fn errors_name_the_missing_variable_and_never_a_value() {
    let evaluator = RunEvaluator::new(&VARIABLES);
    assert_eq!(evaluator.condition("data.totl > 5", &[]).unwrap_err().problem, "`data.totl` is missing");
    let error = evaluator.condition("data.secret - 1 > 5", &[]).unwrap_err();
    assert!(error.code == RunError::InvalidValue && !error.problem.contains("hunter2"), "{error:?}");
    let error = evaluator.condition("data.secret > 5", &[]).unwrap_err();
    assert_eq!(error.problem, "`data.secret` is text that is not a number, and cannot be compared with a number");
    assert_eq!(evaluator.text("doc-{{ data.document }}/{{ actor }}").unwrap(), "doc-7/bob");
    for path in ["data.nothing", "data.tags", "data.absent", "brand"] {
        let error = evaluator.text(&format!("{{{{ data.document }}}}{{{{ {path} }}}}")).unwrap_err();
        assert!(error.problem.starts_with(&format!("`{path}` is missing")), "{error:?}");
    }
}

#[test]
fn condition_errors_name_the_step_and_the_cause() {
    let deeply_nested = format!("{}1{}", "(".repeat(9), ")".repeat(9));
    for (condition, expected) in [
        ("steps.inapp.seen", "`inapp` is not an earlier `send` step; did you mean `in_app`?"),
        ("steps.check.seen", "`check` is not an earlier `send` step"),
        ("steps.in_app.read", "unknown step field `read`"),
        ("steps['in_app'].seen", "expected `steps.NAME.sent`"),
        ("dta.total", "unknown variable `dta`; did you mean `data`?"),
        ("recipient.plan", "unknown recipient field `plan`"),
        ("recipient.attributes.plan is not defined", "use `is none`"),
        ("count > 1", "only after a `batch` step"),
        ("data.total >", "syntax error"),
        ("data.plan == 'pro' && data.consent", "write `and`"),
        ("data.a || data.b", "write `or`"),
        ("data.a and !data.b", "write `not`"),
        ("data.a }} and {{ data.b", "unexpected `}`"),
        ("{{ data.total }}", "without braces"),
        ("data.text | replace('a', 'b')", "unknown filter `replace`"),
        ("data.text * 2", "cannot use `*`"),
        (deeply_nested.as_str(), "too complex"),
    ] {
        let messages = expression_errors(&[json!({"name": "check", "stop_if": condition})]).join("\n");
        assert!(
            messages.starts_with("step `check`: `stop_if`: ") && messages.contains(expected),
            "{condition}: {messages}"
        );
    }
}

#[test]
fn a_batch_step_changes_which_variables_later_steps_may_use() {
    let batch = json!({"name": "b", "batch": {"window": "1m", "key": "{{ data.id }}", "drop_if": "steps.in_app.seen"}});
    let stop_if = |condition: &str| json!({"name": "s", "stop_if": condition});
    assert!(expression_errors(&[batch.clone(), stop_if("count < 2")]).is_empty());
    assert!(expression_errors(&[batch, stop_if("steps.in_app.seen")])[0].contains("use it in the batch's `drop_if`"));
    let changing_key = json!({"name": "t", "throttle": {"window": "1m", "key": "{{ recipient.locale }}"}});
    assert!(expression_errors(&[changing_key])[0].contains("cannot use `recipient`"));
}

#[test]
fn a_stored_condition_is_never_evaluated_in_part() {
    for rest in ["&& false", "; false", "? false : false", "!false", "# note", "'open", "}} x", "§", "false"] {
        let result = RunEvaluator::new(&VARIABLES).condition(&format!("data.total > 1 {rest}"), &[]);
        assert_eq!(result.map_err(|error| error.code), Err(RunError::InvalidValue), "{rest}");
    }
}
