//! Tests subscriber and workflow files in the forms that people and export tools write.

use serde_json::Value;

use super::run;
use super::server_process::ServerProcess;

#[test]
fn slow_a_topic_import_subscribes_only_the_ids_that_the_file_means() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let cases = [
        ("id,subscriber\nann,yes\nbob,no", 0, "ann bob", "read from `id`, not `subscriber`"),
        ("id,customer_id\n1,2", 2, "", "--map COLUMN=recipient"),
        ("id,subscriber\n7,ann", 2, "", "--map COLUMN=recipient"),
        ("id,user_id\n7,ann", 0, "ann", "read from `user_id`, not `id`"),
        ("Customer ID,4711\nExported,2027-03-04\n\nuser_id,name\nann,Ann", 0, "ann", "line 4: was taken as"),
        ("user_id,n\nann,5\nuser_id,n\nTotal,5", 0, "ann", "line 4: looks like a row of totals"),
        ("user_id\nann\nNULL", 3, "ann", "line 3: has no recipient"),
        ("user_id\n1007.0\n'2.0", 0, "1007 2.0", "line 2: recipient was read as a whole number"),
        (
            "user_id,status\nbob,unsubscribed\nann,subscribed",
            0,
            "ann",
            "line 2: status says that the recipient has opted out",
        ),
        ("id,optout\nbob,no\nbob,yes\nann,", 0, "ann", "3 rows: 1 added, 0 already subscribed, 2 skipped, 0 invalid"),
        ("id,optout\nann,\nbob,perhaps", 3, "ann", "line 3: optout has an unrecognised value, so the row was skipped"),
        ("id,status\nann,gold\nbob,silver", 0, "ann bob", "line 2: status has an unrecognised value, which does not"),
        ("Record ID\n'00123\n=\"00124\"", 0, "00123 00124", "2 added"),
        ("ann\nbob", 2, "", "add a first line `recipient`"),
        (r#"["ann","bob"]"#, 0, "ann bob", "2 added"),
        ("user_id,Recipient\nu1,Ann", 2, "", "both `Recipient` and `user_id`"),
        ("id,customer_id\nann,9001\nbob,9001", 2, "", "both `customer_id` and `id`"),
    ];
    let subscribers = |topic: &str| {
        let output = run(dir, &["topics", "subscribers", topic, "--output", "json"], &[]);
        let page: Value = serde_json::from_str(&output.stdout).unwrap();
        let ids = page["data"].as_array().unwrap().iter().map(|entry| entry["recipient"].as_str().unwrap());
        ids.collect::<Vec<_>>().join(" ")
    };
    for (index, (file, code, ids, message)) in cases.into_iter().enumerate() {
        let topic = format!("topic-{index}");
        std::fs::write(dir.join("file"), file).unwrap();
        let output = run(dir, &["topics", "import", &topic, "file"], &[]);
        assert_eq!(output.code, code, "{output:?}");
        assert!(output.stdout.contains(message) || output.stderr.contains(message), "{output:?}");
        assert_eq!(subscribers(&topic), ids, "{file}");
    }
    run(dir, &["topics", "import", "mapped", "file", "--map", "id=recipient"], &[]);
    assert_eq!(subscribers("mapped"), "ann bob");
}

#[test]
fn a_recipient_import_stores_the_opt_outs() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let file = "id,email,Unsubscribed,Accepts Email Marketing\n\
        ann,ann@example.com,yes,\nbob,bob@example.com,no,no\ncy,,yes,\ndi,di@example.com,no,yes";
    std::fs::write(dir.join("file"), file).unwrap();
    let output = run(dir, &["recipients", "import", "file"], &[]);
    assert!(output.stdout.contains("Stored the opt-outs of 3 rows.\n4 rows: 4 created"), "{output:?}");
    std::fs::write(dir.join("file"), "id,email,Unsubscribed\ned,ed@example.com,no\ned,work@example.com,yes").unwrap();
    assert_eq!(run(dir, &["recipients", "import", "file"], &[]).code, 3);
    for (id, expected) in
        [("ed", [false; 3]), ("ann", [false; 3]), ("bob", [false, true, true]), ("cy", [false; 3]), ("di", [true; 3])]
    {
        let output = run(dir, &["preferences", "show", id, "--output", "json"], &[]);
        let preferences: Value = serde_json::from_str(&output.stdout).unwrap();
        let rows = preferences["effective"].as_array().unwrap();
        let receives = [("marketing", "email"), ("transactional", "email"), ("transactional", "sms")]
            .map(|(class, channel)| &rows.iter().find(|row| row["category"] == class).unwrap()["receives"][channel]);
        assert_eq!(receives, expected, "{id}");
    }
}

#[test]
fn a_row_without_a_usable_id_keeps_its_opt_out() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let file = "id,email,subscribed\n,ann@example.com,false\nb 2,bob@example.com,false\n,cy@example.com,true\n4,di@example.com,true";
    std::fs::write(dir.join("file"), file).unwrap();
    let output = run(dir, &["recipients", "import", "file"], &[]);
    assert!(output.code == 3 && output.stdout.contains("Stored the opt-outs of 2 rows."), "{output:?}");
    let listed = run(dir, &["suppressions", "list"], &[]).stdout;
    assert_eq!(["a…@", "b…@", "c…@"].map(|mask| listed.contains(mask)), [true, true, false], "{listed}");
}

#[test]
fn a_json_workflow_is_read_under_any_name_and_may_not_repeat_a_key() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let push = |name: &str, text: &str| {
        std::fs::write(dir.join(name), text).unwrap();
        run(dir, &["workflows", "push", name], &[])
    };
    let workflow = r#"{"class":"receipt","steps":[{"name":"mail","send":{"template":"welcome"}}]}"#;
    for name in ["upper.JSON", "plain.txt"] {
        assert_eq!(push(name, workflow).code, 0, "{name}");
    }
    let output = push("twice.json", &workflow.replace(r#""name""#, r#""name":"first","name""#));
    assert!(output.code == 2 && output.stderr.contains("/steps/0/name"), "{output:?}");
    let output =
        run(dir, &["topics", "send", "news", "--class", "receipt", "--content", r#"{"sms":"a","sms":"b"}"#], &[]);
    assert!(output.code == 2 && output.stderr.contains("duplicate object key at /sms"), "{output:?}");
}
