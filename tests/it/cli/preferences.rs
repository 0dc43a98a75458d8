//! Tests the `preferences` command against a running server.

use crate::server::{KEY, LiveServer};

use serde_json::{Value, json};

use super::run;
use super::server_process::ServerProcess;

#[test]
fn preferences_are_set_shown_linked_and_deleted() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let run_preferences = |args: &[&str]| run(dir, &[&["preferences"], args].concat(), &[]);
    // Locate the cell by column offset, because cells may be empty.
    let email_cell = |table: &str, class: &str| {
        let find_line =
            |prefix: &str| table.lines().find(|line| line.starts_with(prefix)).unwrap_or_else(|| panic!("{table}"));
        let column = find_line("CLASS").find("EMAIL").unwrap();
        find_line(class)[column..].split_whitespace().next().unwrap().to_owned()
    };
    let initial_output = run_preferences(&["show", "ann"]);
    assert!(
        initial_output.code == 0 && initial_output.stdout.starts_with("ann: no preferences set"),
        "{initial_output:?}"
    );
    assert!(!initial_output.stdout.contains("on*") && !initial_output.stdout.contains("off"), "{initial_output:?}");

    let set_output = run_preferences(&["set", "ann", "marketing", "email", "off"]);
    assert_eq!(set_output.stdout, run_preferences(&["show", "ann"]).stdout);
    assert_eq!(email_cell(&set_output.stdout, "marketing"), "off*", "{set_output:?}");
    assert_eq!(email_cell(&set_output.stdout, "digest"), "on", "{set_output:?}");
    assert_eq!(email_cell(&set_output.stdout, "code (always sent)"), "on", "{set_output:?}");
    let preferences_json: Value =
        serde_json::from_str(&run_preferences(&["show", "ann", "--output", "json"]).stdout).unwrap();
    assert_eq!(
        (&preferences_json["categories"], &preferences_json["every"]),
        (&json!({ "marketing": { "email": false } }), &json!({}))
    );
    // Setting one preference leaves the others unchanged, and resetting a category's last preference removes the
    // category.
    for args in [["set", "ann", "every", "push", "off"], ["set", "ann", "marketing", "email", "default"]] {
        assert_eq!(run_preferences(&args).code, 0);
    }
    let preferences_json: Value =
        serde_json::from_str(&run_preferences(&["show", "ann", "--output", "json"]).stdout).unwrap();
    let push_disabled = json!({ "apns": false, "fcm": false, "web_push": false });
    assert_eq!((&preferences_json["categories"], &preferences_json["every"]), (&json!({}), &push_disabled));

    let link_output = run_preferences(&["link", "ann", "--locale", "de"]);
    assert!(
        link_output.code == 0
            && link_output.stdout.contains("/u/")
            && link_output.stdout.contains("Share it only with ann"),
        "{link_output:?}"
    );
    assert!(!link_output.stdout.lines().next().unwrap().contains("ann"), "{link_output:?}");
    assert_eq!(run_preferences(&["delete", "ann"]).stdout, "Deleted the preferences of ann.\n");
    assert_eq!(run_preferences(&["delete", "ann"]).code, 0);
    assert_eq!(run_preferences(&["show", "ann"]).stdout, initial_output.stdout);
    for (args, message) in [
        (&["show", ".."][..], "the recipient id must not consist only of dots"),
        (&["show", "a b"], "the recipient id must have 1 to 255"),
        (&["set", "ann", "code", "email", "off"], "code email: "),
        (&["set", "ann", "adverts", "email", "off"], "adverts email: "),
        (&["set", "ann", "marketing", "fax", "off"], "marketing fax: "),
        (&["set", "ann", "marketing", "email", "perhaps"], "possible values: on, off, default"),
        (&["link", "ann", "--until", "noon"], "--until: must be an RFC 3339"),
        (&["link", "ann", "--locale", "german"], "--locale: must"),
    ] {
        let output = run_preferences(args);
        assert!(output.code == 2 && output.stderr.contains(message), "{args:?}: {output:?}");
    }
}

#[test]
fn slow_categories_and_workspaces_are_managed_from_the_command_line() {
    let rows = "address,kind,category,only_brand\nann@example.com,unsubscribe,mentions,north\n";
    let app = LiveServer::start(tokio::runtime::Runtime::new().unwrap(), "", &[("rows.csv", rows)]);
    app.put("/v1/brands/north", &json!({"name": "North", "workspace": true}));
    app.put("/v1/recipients/ann", &json!({"email": "ann@example.com"}));
    let url = app.url();
    for (command, code, text) in [
        ("categories set mentions --class marketing --default sms=off --frequencies instant,daily", 0, "sms=off"),
        ("categories set mentions --class code", 2, "--class: must stay marketing"),
        ("categories set mentions --class marketing --title en=Mentions", 0, "sms=off"),
        ("categories list", 0, "instant, daily"),
        ("topics set kept --brand north", 0, "saved"),
        ("topics set kept --title Kept", 0, "saved"),
        ("topics set replaced --brand north", 0, "saved"),
        ("topics set replaced --title Replaced --replace", 0, "saved"),
        ("preferences set ann marketing email off --row-only", 0, "For the row marketing only: email off"),
        ("preferences set ann marketing email default", 0, "mentions"),
        ("preferences set ann mentions email on", 0, "on*"),
        ("preferences set-class ann marketing off", 0, "off*"),
        ("send --category mentions --to ann@example.com --subject a --text b", 1, "suppressed"),
        ("find --recipient ann --include-addresses", 0, "ntf_"),
        ("preferences set-class ann marketing on", 0, "on*"),
        ("preferences set ann mentions email off", 0, "off*"),
        ("preferences set ann mentions email default", 0, "mentions"),
        ("preferences frequency ann mentions daily --brand north", 0, "mentions (daily)"),
        ("preferences quiet-hours ann 22:00-07:00 --time-zone Asia/Tokyo", 0, "22:00-07:00 Asia/Tokyo"),
        ("preferences show ann --brand south", 2, "--brand: does not exist"),
        ("suppressions import rows.csv", 0, "1"),
        ("suppressions export", 0, ",north,spx_"),
        ("preferences show ann --brand north", 0, "Suppressed on email: mentions in north (unsubscribe"),
        ("send --category mentions --brand north --recipient ann --subject a --text b", 1, "suppressed"),
        ("find --category mentions --brand north", 0, "ntf_"),
        ("preferences resubscribe ann mentions email --brand north", 0, "mentions"),
        ("categories delete mentions", 0, "Deleted"),
        ("categories show mentions", 1, "404"),
    ] {
        let output = run(
            app.dir.path(),
            &Vec::from_iter(command.split(' ')),
            &[("BELFRY_SERVER", &url), ("BELFRY_API_KEY", KEY)],
        );
        assert!(
            output.code == code && format!("{}{}", output.stdout, output.stderr).contains(text),
            "{command}: {output:?}"
        );
    }
    assert_eq!(app.get("/v1/preferences/ann")["categories"], json!({}));
    assert_eq!(app.get("/v1/suppressions")["data"], json!([]));
    assert_eq!(app.get("/v1/topics/kept")["brand"], "north");
    assert!(app.get("/v1/topics/replaced")["brand"].is_null());
}

#[test]
fn concurrent_and_repeated_commands_keep_other_changes() {
    let app = LiveServer::start(tokio::runtime::Runtime::new().unwrap(), "", &[]);
    let url = app.url();
    let dir = app.dir.path();
    let run_ok = |command: &str| {
        let output = run(dir, &Vec::from_iter(command.split(' ')), &[("BELFRY_SERVER", &url), ("BELFRY_API_KEY", KEY)]);
        assert_eq!(output.code, 0, "{command}: {output:?}");
    };
    let opt_in = "preferences set å'#1 marketing email on --idempotency-key task-7";
    run_ok(opt_in);
    for command in
        ["preferences set å'#1 marketing CHANNEL off", "categories set news --class marketing --default CHANNEL=off"]
    {
        std::thread::scope(|scope| {
            for channel in ["email", "sms", "chat", "inbox"] {
                scope.spawn(move || run_ok(&command.replace("CHANNEL", channel)));
            }
        });
    }
    run_ok(opt_in);
    let all_off = json!({"email": false, "sms": false, "chat": false, "inbox": false});
    assert_eq!(app.get("/v1/preferences/%C3%A5'%231")["categories"]["marketing"], all_off);
    assert_eq!(app.get("/v1/categories/news")["defaults"], all_off);
}
