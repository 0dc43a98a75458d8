//! Tests that audiences and imports agree on who has opted out, in the forms in which newsletter services export it.

use belfry_test_support::workbook::{sheet_rows, workbook};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::run;
use super::server_process::ServerProcess;
use super::terminal::Terminal;

/// A list in which only the first row wants the newsletter.
struct ContactList {
    columns: &'static str,
    rows: &'static [&'static str],
    /// The suppression of each further row.
    kinds: &'static [&'static str],
}

const LISTS: &[ContactList] = &[
    ContactList { columns: "subscribed_to_emails", rows: &["true", "false"], kinds: &["unsubscribe"] },
    ContactList {
        columns: "active_subscription,email_disabled",
        rows: &["false,false", "false,true"],
        kinds: &["unsubscribe"],
    },
    ContactList {
        columns: "subscriber_type,unsubscription_date",
        rows: &["regular,", "unsubscribed,2026-05-06 07:08:09+00:00", "complained,"],
        kinds: &["unsubscribe", "complaint"],
    },
    ContactList {
        columns: "status",
        rows: &["enabled", "blocklisted", "bounced"],
        kinds: &["unsubscribe", "hard_bounce"],
    },
    ContactList {
        columns: "Email Marketing Consent",
        rows: &["SUBSCRIBED", "UNSUBSCRIBED", "NEVER_SUBSCRIBED"],
        kinds: &["unsubscribe of marketing", "unsubscribe of marketing"],
    },
    ContactList { columns: "unsubscribed", rows: &["f", "t"], kinds: &["unsubscribe"] },
    ContactList { columns: "state", rows: &["subscribed", "unsubscribed"], kinds: &["unsubscribe"] },
    ContactList { columns: "Allow Marketing,Paid", rows: &["yes,no", "no,yes"], kinds: &["unsubscribe of marketing"] },
];

struct Importer {
    _server: ServerProcess,
    dir: TempDir,
}

impl Importer {
    fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        Self { _server: ServerProcess::start(dir.path(), &["--port", "0"], &[]), dir }
    }

    /// Writes `list.csv`, in which row N has the address `PREFIX-N@example.com`.
    fn write(&self, prefix: &str, columns: &str, rows: &[&str]) {
        let lines = rows
            .iter()
            .enumerate()
            .map(|(index, cells)| format!("{prefix}-{index},{prefix}-{index}@example.com,{cells}"));
        let file = format!("id,email,{columns}\n{}\n", Vec::from_iter(lines).join("\n"));
        std::fs::write(self.dir.path().join("list.csv"), file).unwrap();
    }

    #[track_caller]
    fn json(&self, arguments: &[&str]) -> Value {
        let output = run(self.dir.path(), &[arguments, &["--output", "json"]].concat(), &[]);
        assert_eq!(output.code, 0, "{arguments:?}: {output:?}");
        serde_json::from_str(&output.stdout).unwrap()
    }

    fn create_broadcast(&self) -> String {
        let broadcast = self.json(&["broadcast", "create", "--name", "news", "--subject", "News", "--text", "Hello"]);
        broadcast["id"].as_str().unwrap().to_owned()
    }

    /// Describes the suppressions of the row's address.
    fn suppressions(&self, prefix: &str, index: usize) -> String {
        let found = self.json(&["suppressions", "check", &format!("{prefix}-{index}@example.com")]);
        let describe = |suppression: &Value| match suppression["category"].as_str() {
            Some(category) => format!("{} of {category}", suppression["kind"].as_str().unwrap()),
            None => suppression["kind"].as_str().unwrap().to_owned(),
        };
        Vec::from_iter(found["data"].as_array().unwrap().iter().map(describe)).join(", ")
    }
}

#[test]
fn slow_an_audience_and_both_imports_agree_on_each_list() {
    let importer = Importer::start();
    let broadcast = importer.create_broadcast();
    for (number, ContactList { columns, rows, kinds }) in LISTS.iter().enumerate() {
        for command in ["recipients", "suppressions"] {
            let prefix = format!("{command}{number}");
            importer.write(&prefix, columns, rows);
            importer.json(&[command, "import", "list.csv"]);
            let stored = Vec::from_iter((0..rows.len()).map(|index| importer.suppressions(&prefix, index)));
            assert_eq!(stored, [&[""], *kinds].concat(), "{command} import of {columns}");
        }
        assert_eq!(
            importer.json(&["broadcast", "upload", &broadcast, "list.csv"])["broadcast"]["rows"],
            1,
            "{columns}"
        );
        let preview = importer.json(&["broadcast", "preview", &broadcast]);
        assert_eq!(preview["sendable"], 1, "the row that is left is not a suppressed one: {columns}");
    }
}

#[test]
fn a_script_reaches_nobody_whose_consent_is_not_understood() {
    let importer = Importer::start();
    let broadcast = importer.create_broadcast();
    let upload = |options: &[&str]| {
        importer.json(&[&["broadcast", "upload", &broadcast, "list.csv"][..], options].concat())["broadcast"]["rows"]
            .take()
    };
    importer.write("order", "status", &["shipped", "withdrawn"]);
    assert_eq!(upload(&[]), 2);
    importer.write("gdpr", "GDPR", &["", "given", "withdrawn"]);
    assert_eq!([upload(&[]), upload(&["--consent", "gdpr:given=subscribed"])], [1, 2]);
    let exit_code = |command: &str, answers: &str| {
        run(importer.dir.path(), &[command, "import", "list.csv", "--consent", answers], &[]).code
    };
    assert_eq!(exit_code("recipients", "gdpr:given=subscribed"), 3);
    let is_stored = |id: &str| run(importer.dir.path(), &["recipients", "show", id], &[]).code == 0;
    assert_eq!(["gdpr-1", "gdpr-2"].map(is_stored), [true, false]);
    importer.write("gdpr", "GDPR", &["given", "given", "withdrawn"]);
    assert_eq!(run(importer.dir.path(), &["suppressions", "import", "list.csv"], &[]).code, 3);
    let answers = "gdpr:given=subscribed,gdpr:withdrawn=unsubscribed";
    assert_eq!(["recipients", "suppressions"].map(|command| exit_code(command, answers)), [0, 0]);
    assert_eq!(importer.suppressions("gdpr", 2), "unsubscribe");
}

#[test]
fn slow_a_yes_or_no_under_a_name_that_is_not_understood_waits_for_an_answer_by_every_way_in() {
    let importer = Importer::start();
    let dir = importer.dir.path();
    let broadcast = importer.create_broadcast();
    let commands = [
        &["broadcast", "upload", &broadcast][..],
        &["recipients", "import"],
        &["suppressions", "import"],
        &["topics", "import", "news"],
    ];
    for (number, column) in ["Would you like to be removed from our mailing list?", "Emails paused"].iter().enumerate()
    {
        for command in commands {
            let prefix = format!("{}{number}", command[0]);
            importer.write(&prefix, column, &["no", "yes"]);
            let output = run(dir, &[command, &["list.csv"]].concat(), &[]);
            let is_upload = command[0] == "broadcast";
            assert_eq!(output.code, if is_upload { 0 } else { 3 }, "{output:?}");
            let text = output.stdout + &output.stderr;
            let is_question =
                |line: &str| line.contains("skipped; say what it means with --consent") && line.contains(column);
            assert!(text.lines().any(is_question), "{text}");
            assert_eq!([0, 1].map(|index| importer.suppressions(&prefix, index)), ["", ""]);

            let answers = format!("{column}:yes=unsubscribed,{column}:no=subscribed");
            let report = importer.json(&[command, &["list.csv", "--consent", &answers]].concat());
            match command[0] {
                "broadcast" => assert_eq!(report["broadcast"]["rows"], 1),
                "topics" => assert_eq!(report["added"], 1),
                _ => assert_eq!([0, 1].map(|index| importer.suppressions(&prefix, index)), ["", "unsubscribe"]),
            }
        }
    }
}

#[test]
fn a_terminal_asks_about_unknown_values_and_a_flag_answers_for_scripts() {
    let importer = Importer::start();
    let broadcast = importer.create_broadcast();
    let rows = ["active", "lapsed", "vip"];
    importer.write("script", "status", &rows);
    let dry_run = importer.json(&["suppressions", "import", "list.csv", "--dry-run"]);
    let lapsed = json!({"column": "status", "value": "lapsed", "key": "status:lapsed", "line": 3, "rows": 1,
        "meaning": "unknown", "effect": "skip", "undecided": true});
    assert_eq!((&dry_run["consent"][1], importer.suppressions("script", 1).as_str()), (&lapsed, ""));
    let answers = ["--consent", "status:lapsed=unsubscribed", "--consent", "*:*=subscribed"];
    importer.json(&[&["recipients", "import", "list.csv"][..], &answers].concat());
    assert_eq!([1, 2].map(|index| importer.suppressions("script", index)), ["unsubscribe", ""]);

    for command in [&["recipients", "import"][..], &["suppressions", "import"], &["broadcast", "upload", &broadcast]] {
        importer.write(command[0], "status", &rows);
        let mut terminal = Terminal::start(importer.dir.path(), &[command, &["list.csv"]].concat());
        terminal.wait_for_text("status is lapsed in 1 row. Is that an opt-out?");
        terminal.type_text("\ny\n");
        terminal.wait_for_text("status is vip in 1 row");
        terminal.type_text("n\n");
        let (status, output) = terminal.wait_for_exit();
        assert!(status.success(), "{output}");
        if command[0] == "broadcast" {
            assert_eq!(importer.json(&["broadcast", "show", &broadcast])["rows"], 2);
        } else {
            assert_eq!([0, 1, 2].map(|index| importer.suppressions(command[0], index)), ["", "unsubscribe", ""]);
        }
    }
}

#[test]
fn rows_without_a_kind_warn_a_script_once_and_are_a_question_on_a_terminal() {
    let importer = Importer::start();
    let command = ["suppressions", "import", "list.csv"];
    let rows = ["2026-01-05", "2026-01-06"];
    importer.write("script", "created", &rows);
    for (flags, warning_count) in [(&[][..], 1), (&["--kind", "manual"], 0)] {
        let output = run(importer.dir.path(), &[&command, flags].concat(), &[]);
        assert_eq!(
            (output.code, output.stderr.matches("--kind unsubscribe").count()),
            (0, warning_count),
            "{output:?}"
        );
        assert_eq!(importer.suppressions("script", 0), "manual");
    }
    for (answer, kind) in [("y\n", "unsubscribe"), ("n\n", "manual")] {
        importer.write(kind, "created", &rows);
        let mut terminal = Terminal::start(importer.dir.path(), &command);
        terminal.wait_for_text("Import them as unsubscribes instead?");
        terminal.type_text(answer);
        let (status, output) = terminal.wait_for_exit();
        assert!(status.success() && !output.contains("suppression_blocks_required"), "{output}");
        assert_eq!(importer.suppressions(kind, 1), kind);
    }
}

#[test]
fn a_no_to_texts_stops_only_texts() {
    let importer = Importer::start();
    let columns = "phone,Accepts Email Marketing,Accepts SMS Marketing";
    importer.write("shop", columns, &["+46701740604,yes,", "+46701740605,yes,yes", "+46701740606,yes,no"]);
    let texts = importer.json(&["broadcast", "create", "--name", "texts", "--sms", "Sale", "--channel", "sms"]);
    let texts = texts["id"].as_str().unwrap();
    let upload = |id: &str| importer.json(&["broadcast", "upload", id, "list.csv"])["broadcast"]["rows"].take();
    assert_eq!([upload(texts), upload(&importer.create_broadcast())], [2, 3]);
    assert_eq!(importer.json(&["topics", "import", "news", "list.csv"])["added"], 3);
    assert_eq!(importer.json(&["recipients", "import", "list.csv"])["created"], 3);
    importer.json(&["broadcast", "upload", texts, "--recipients"]);
    assert_eq!(importer.json(&["broadcast", "preview", texts])["suppressed"], 1);
    assert_eq!(importer.suppressions("shop", 2), "");
}

#[test]
fn slow_hidden_rows_are_a_question_on_a_terminal_and_a_warning_for_a_script() {
    let importer = Importer::start();
    let dir = importer.dir.path();
    let broadcast = importer.create_broadcast();
    let hidden = sheet_rows(&[&["bob", "bob@example.com"]]).replace("<row>", r#"<row hidden="1">"#);
    let rows = sheet_rows(&[&["id", "email"], &["ann", "ann@example.com"]]) + &hidden;
    std::fs::write(dir.join("list.xlsx"), workbook(&[("Notes", ""), ("R&amp;D", &rows)])).unwrap();
    for (command, result) in [
        (&["broadcast", "upload", &broadcast][..], ": 1 row"),
        (&["recipients", "import"], "1 row: 1 created"),
        (&["topics", "import", "news"], "1 row: 1 added"),
        (&["suppressions", "import", "--kind", "unsubscribe"], "1 row: 1 suppressed"),
    ] {
        let command = [command, &["list.xlsx"]].concat();
        let mut terminal = Terminal::start(dir, &command);
        terminal.wait_for_text("The workbook hides 1 row.");
        terminal.type_text("n\n");
        let (status, output) = terminal.wait_for_exit();
        assert!(status.success() && output.contains(result), "{output}");
        let script = run(dir, &command, &[]);
        let output = script.stdout + &script.stderr;
        let warning = "line 3: is hidden in the workbook; it is included unless you add --hidden-rows skip";
        assert!(script.code == 0 && output.contains(warning) && output.contains("2 rows"), "{output}");
    }
}

#[test]
fn slow_repeated_rows_are_reported_by_line_and_each_answer_sends_a_row_once() {
    let importer = Importer::start();
    let dir = importer.dir.path();
    let file = "Contact ID,email,order,unused\n,pat@example.com,10,\n,PAT@example.com,20,\n,pat@example.com,20,\n\
                1,cy@example.com,30,a\n2,cy@example.com,30,b\n3,cy@example.com,40,c\n";
    std::fs::write(dir.join("list.csv"), file).unwrap();
    let send = |name| ["broadcast", "send", "list.csv", "--template", "order_shipped", "--name", name];
    let script = run(dir, &[&send("script")[..], &["--yes"]].concat(), &[]);
    for warning in [
        "line 3: has the id or address of line 2, but other values; only the first valid one is sent unless you add \
         --conflicting-rows",
        "line 6: has the address and message of line 5, but another id; it is sent too unless you add --duplicate-rows",
    ] {
        assert!(script.stderr.contains(warning), "{script:?}");
    }
    assert!(script.code == 0 && script.stdout.contains("line 3: was not sent"), "{script:?}");
    let id = script.stdout.split(' ').next().unwrap();
    let rerun = run(dir, &[&send("script")[..], &["--yes", "--conflicting-rows", "include"]].concat(), &[]);
    assert!(rerun.stderr.contains(&format!("upload {id} list.csv --conflicting-rows include")), "{rerun:?}");
    for newly_accepted in [1, 0] {
        importer.json(&["broadcast", "upload", id, "list.csv", "--conflicting-rows", "include"]);
        importer.json(&["broadcast", "start", id]);
        let progress = importer.json(&["broadcast", "watch", id])["progress"].take();
        assert_eq!([&progress["accepted"], &progress["differing"]], [newly_accepted, 0]);
    }

    let mut terminal = Terminal::start(dir, &send("person"));
    for (question, answer) in [("Send such rows too?", "y\n"), ("Send the copies too?", "n\n"), ("Start?", "n\n")] {
        terminal.wait_for_text(question);
        terminal.type_text(answer);
    }
    let (_, output) = terminal.wait_for_exit();
    assert!(output.contains("4 rows: 4 would be sent"), "{output}");
}

#[test]
fn slow_conflicting_rows_are_sent_once_however_the_file_is_edited() {
    let importer = Importer::start();
    // Each upload has its orders, and the number of rows that are accepted, recognised and reported as differing.
    let cases = [
        [("10", [1, 0, 0]), ("20 20 10", [1, 1, 0]), ("30 10 20", [1, 2, 0])],
        [("10", [1, 0, 0]), ("20 11", [0, 0, 2]), ("20 10", [1, 1, 0])],
        [("10 20", [2, 0, 0]), ("21 10", [0, 1, 1]), ("20", [0, 0, 1])],
        [("missing 20", [1, 0, 0]), ("20", [0, 1, 0]), ("10 20", [1, 1, 0])],
    ];
    let row = |order: &str| {
        let data = if order == "missing" { json!({}) } else { json!({"order": order}) };
        json!({"id": "pat", "to": {"email": "pat@example.com"}, "data": data})
    };
    for (case, uploads) in cases.into_iter().enumerate() {
        let name = format!("case-{case}");
        let broadcast = importer.json(&["broadcast", "create", "--name", &name, "--template", "order_shipped"]);
        let id = broadcast["id"].as_str().unwrap();
        for (upload, (orders, expected)) in uploads.iter().enumerate() {
            let rows = Value::from_iter(orders.split(' ').map(row));
            std::fs::write(importer.dir.path().join("list.json"), rows.to_string()).unwrap();
            importer.json(&["broadcast", "upload", id, "list.json", "--conflicting-rows", "include"]);
            let preview = importer.json(&["broadcast", "preview", id]);
            let [sendable, repeats, conflicting] =
                ["sendable", "repeats", "conflicting"].map(|count| preview[count].as_u64().unwrap());
            assert_eq!([sendable, repeats - conflicting, conflicting], *expected, "upload {upload} of {name}");
            importer.json(&["broadcast", "start", id]);
            let result = run(importer.dir.path(), &["broadcast", "watch", id], &[]);
            let progress = importer.json(&["broadcast", "show", id])["progress"].take();
            let counts = ["accepted", "repeats", "differing"].map(|count| progress[count].as_u64().unwrap());
            assert_eq!(counts, *expected, "upload {upload} of {name}: {progress}");
            assert_eq!(result.stdout.contains("was not sent by this upload"), counts[2] > 0, "{result:?}");
        }
    }
}

#[test]
fn an_invalid_row_leaves_its_id_to_the_next_row_in_the_preview_too() {
    let importer = Importer::start();
    let row = |data| json!({"id": "pat", "to": {"email": "pat@example.com"}, "data": data});
    let rows = json!([row(json!({})), row(json!({"order": "20"}))]);
    std::fs::write(importer.dir.path().join("list.json"), rows.to_string()).unwrap();
    let send = ["broadcast", "send", "list.json", "--template", "order_shipped", "--name", "orders", "--yes"];
    let output = run(importer.dir.path(), &send, &[]);
    let text = output.stdout + &output.stderr;
    assert!(text.contains("2 rows: 1 would be sent") && text.contains("1 accepted, 1 rejected"), "{text}");
}

#[test]
fn a_row_that_differs_only_in_an_unused_column_is_a_copy_and_no_miss() {
    let importer = Importer::start();
    let file = "id,email,order,note\ncat,cat@example.com,1,first\ncat,cat@example.com,1,second\n";
    std::fs::write(importer.dir.path().join("list.csv"), file).unwrap();
    let command = "broadcast send list.csv --name orders --template order_shipped --class receipt --yes";
    let output = run(importer.dir.path(), &Vec::from_iter(command.split(' ')), &[]);
    let text = output.stdout + &output.stderr;
    assert!(text.contains("is a copy of an earlier row") && !text.contains("conflicting"), "{text}");
    assert!(!text.contains("rejected"), "{text}");
}

#[test]
fn a_used_name_accepts_the_same_rows_and_refuses_others() {
    let importer = Importer::start();
    let send = |file: &str| {
        std::fs::write(importer.dir.path().join("list.csv"), file).unwrap();
        let command = "broadcast send list.csv --name overdue --template order_shipped --class receipt --yes";
        run(importer.dir.path(), &Vec::from_iter(command.split(' ')), &[])
    };
    let file = "email,order\nann@example.com,1\nbob@example.com,2\n";
    let unmapped = send(&file.replace("email", "Parent Email"));
    assert!(unmapped.code != 0 && unmapped.stderr.contains("--map 'Parent Email=email'"), "{unmapped:?}");
    assert_eq!(send(file).code, 0);
    let refused = send(&file.replace('2', "3"));
    assert!(refused.code == 2 && refused.stdout.is_empty() && refused.stderr.contains("a new --name"), "{refused:?}");
    for retry in [file, "email;order\r\nbob@example.com;2\r\nann@example.com;1"] {
        let output = send(retry);
        assert!(output.code == 0 && output.stdout.contains("2 accepted"), "{output:?}");
    }
}

#[test]
fn an_import_keeps_a_hidden_opt_out_and_leaves_out_a_pending_opt_in() {
    let importer = Importer::start();
    let dir = importer.dir.path();
    let visible = sheet_rows(&[
        &["id", "email", "Newsletter"],
        &["0", "p-0@example.com", "yes"],
        &["1", "p-1@example.com", "pending"],
    ]);
    let hidden = sheet_rows(&[&["2", "p-0@example.com", "no"]]).replace("<row>", r#"<row hidden="1">"#);
    std::fs::write(dir.join("list.xlsx"), workbook(&[("People", &(visible + &hidden))])).unwrap();
    let output = run(dir, &["recipients", "import", "list.xlsx", "--hidden-rows", "skip"], &[]);
    assert!(output.code == 3 && output.stdout.contains("1 created, 0 updated, 0 unchanged, 2 skipped"), "{output:?}");
    assert_eq!(importer.suppressions("p", 0), "unsubscribe of marketing");
}
