//! Inputs that need too much CPU time or memory.

use belfry_test_support::workbook::workbook_with_shared_strings;
use serde_json::{Value, json};

use super::{Node, SLOW_TEXT, email, endless_data, send, template};

fn assert_refused((status, problem): &(u16, Value), pointer: &str, cause: &str) {
    let error = &problem["errors"][0];
    assert_eq!((*status, &error["pointer"]), (422, &json!(pointer)), "{problem}");
    assert!(error["detail"].as_str().unwrap().contains(cause), "{problem}");
}

fn mjml(head: &str, column: &str) -> String {
    format!(
        "<mjml><mj-head>{head}</mj-head><mj-body><mj-section><mj-column>{column}</mj-column></mj-section></mj-body></mjml>"
    )
}

#[test]
fn slow_templates_that_need_too_much_memory_are_refused_and_the_server_stays_small() {
    let node = Node::start("60s");
    let tenant = node.operator();
    tenant.publish("note", "Still here");
    let memory_before = node.server.peak_memory_mib();
    let long_value = "a".repeat(100_000);
    let long_style = format!("<style>p{{font-family:{long_value}}}</style>{}", "<p></p>".repeat(10_000));
    let attributes = format!(r#"<mj-attributes><mj-text font-family="{long_value}"/></mj-attributes>"#);
    for file in [("html.html", long_style), ("html.mjml", mjml(&attributes, &"<mj-text/>".repeat(10_000)))] {
        let response = tenant.call("PUT", "/v1/templates/large", &template(&[file]));
        assert_refused(&response, "/files", "needs too much memory: the limit is 256 MiB");
    }
    assert!(node.server.peak_memory_mib() < memory_before + 50);
    tenant.expect("POST", "/v1/notifications", &email("note", &json!({})));
    tenant.wait_for("/v1/outbox", "Still here");
}

#[test]
fn templates_that_take_too_long_are_refused_and_counted() {
    let node = Node::start("400ms");
    let tenant = node.operator();
    let includes = |level: usize| format!(r#"<mj-include path="_shared/i{level}.mjml"/>"#).repeat(10);
    let mut nested: Vec<_> = (0..8).map(|level| (format!("_shared/i{level}.mjml"), includes(level + 1))).collect();
    nested.extend([("_shared/i8.mjml".into(), String::new()), ("html.mjml".into(), mjml("", &includes(0)))]);
    assert_refused(&tenant.call("PUT", "/v1/templates/t", &template(&nested)), "/files", "use fewer includes");
    let constant_search = template(&[("text.txt", "{{ 2 in [1]*99999999 }}")]);
    assert_refused(&tenant.call("POST", "/v1/templates/t/preview", &constant_search), "/files", "400ms of CPU time");

    tenant.publish("slow", SLOW_TEXT);
    let response = tenant.call("POST", "/v1/notifications", &email("slow", &endless_data()));
    assert_refused(&response, "/template", "slow: rendering takes too many operations: the limit is 200ms of CPU time");
    let metrics = tenant.request("GET", "/metrics").send().unwrap().text().unwrap();
    assert!(metrics.contains(r#"belfry_sandbox_jobs_failed_total{kind="render",reason="cpu_limit"} 1"#), "{metrics}");
}

#[test]
fn a_template_with_many_tags_is_within_the_limits() {
    let node = Node::start("4s");
    let html = format!("<table><tr>{}</tr></table>", "<td>a</td>".repeat(25_000));
    node.operator().expect("PUT", "/v1/templates/t", &template(&[("html.html", html)]));
}

#[test]
fn a_costly_condition_refuses_the_trigger_or_fails_the_run() {
    let node = Node::start("1s");
    let tenant = node.operator();
    for (name, condition) in [("early", "data.a|trim(data.b)"), ("late", "recipient.id and data.a|trim(data.b)")] {
        let steps = json!([{"name": "check", "stop_if": condition}, {"name": "mail", "send": {"template": "note"}}]);
        tenant.publish("note", "Hello");
        tenant.expect("PUT", &format!("/v1/workflows/{name}"), &json!({"class": "transactional", "steps": steps}));
    }
    let trigger =
        json!({"to": {"recipients": ["ann"]}, "data": {"a": "a".repeat(60_000), "b": "b".repeat(60_000) + "a"}});
    let response = tenant.call("POST", "/v1/workflows/early/trigger", &trigger);
    assert_refused(&response, "/data", "step `check`: `stop_if`: takes too many operations");
    let id = tenant.expect("POST", "/v1/workflows/late/trigger", &trigger)["id"].take();
    tenant.wait_for(&format!("/v1/triggers/{}/runs", id.as_str().unwrap()), "too_expensive");
}

#[test]
fn slow_a_message_that_exceeds_the_limit_after_accept_is_a_dead_letter_without_an_attempt() {
    let node = Node::start("60s");
    let tenant = node.operator();
    tenant.publish("slow", &SLOW_TEXT.replace("10000", "50"));
    let pause = tenant.expect("POST", "/v1/pauses", &json!({"what": "class", "name": "transactional"}));
    let id = tenant.expect("POST", "/v1/notifications", &email("slow", &endless_data()))["id"].take();
    drop(node.server);

    let node = Node::start_in(node.dir, "100ms");
    let tenant = node.operator();
    assert!(send(&tenant.request("DELETE", &format!("/v1/pauses/{}", pause["id"].as_str().unwrap()))).0 < 300);
    let notification = tenant.wait_for(&format!("/v1/notifications/{}", id.as_str().unwrap()), "too many operations");
    let delivery = &notification["deliveries"][0];
    assert_eq!(delivery["attempts"], 0, "{delivery}");
    let get_page = |query: &str| send(&tenant.request("GET", &format!("/v1/dead-letters{query}"))).1;
    let mut pages = std::iter::successors(Some(get_page("")), |page| {
        Some(get_page(&format!("?cursor={}", page["next_cursor"].as_str()?)))
    });
    assert!(pages.any(|page| page["data"][0]["notification"] == id));
}

#[test]
fn workbooks_are_read_in_a_child_and_shared_text_counts_against_their_size() {
    let node = Node::start("10s");
    let tenant = node.operator();
    let notification = json!({"class": "transactional", "content": {"subject": "Hello", "text": "Hello"}});
    let broadcast = tenant.expect("POST", "/v1/broadcasts", &json!({"name": "News", "notification": notification}));
    let upload = |note: &str, row_count: usize| {
        let row = |first, second| format!(r#"<row><c t="s"><v>{first}</v></c><c t="s"><v>{second}</v></c></row>"#);
        let rows = row(0, 1) + &row(2, 3).repeat(row_count);
        let file = workbook_with_shared_strings(&rows, &["Contact", "note", "ann@example.com", note]);
        let path = format!("/v1/broadcasts/{}/audience?map=Contact=email", broadcast["id"].as_str().unwrap());
        send(&tenant.request("PUT", &path).header("content-type", "application/octet-stream").body(file))
    };
    // More than one chunk. The upload would drop further copies of this row.
    let (status, summary) = upload("Hello", 129);
    assert_eq!((status, &summary["broadcast"]["rows"]), (200, &json!(129)), "{summary}");
    for note in ["x", " "] {
        let (status, problem) = upload(&note.repeat(30_000), 5_000);
        assert!(status == 422 && problem.to_string().contains("more than 128 MiB of text"), "{problem}");
    }
}

#[test]
fn slow_complex_inline_html_is_converted_to_text_in_a_child() {
    let node = Node::start("60s");
    let tenant = node.operator();
    let request = |html: String| json!({"class": "transactional", "to": {"email": "ann@example.com"}, "content": {"subject": "Hello", "html": html}});
    tenant.expect("POST", "/v1/notifications", &request(format!("<p>One{} two</p>", "<b></b>".repeat(1_500))));
    assert_eq!(tenant.wait_for("/v1/outbox", "Hello")["messages"][0]["message"]["text"], "One two\n");
    let memory_before = node.server.peak_memory_mib();
    let table = format!("<table><tr>{}</tr>{}", "<td>a".repeat(10_000), "<tr><td>a</td></tr>".repeat(10_000));
    assert_refused(&tenant.call("POST", "/v1/notifications", &request(table)), "/content/html", "provide a text part");
    assert!(node.server.peak_memory_mib() < memory_before + 50);
}
