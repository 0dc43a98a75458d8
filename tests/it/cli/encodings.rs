//! Tests that every way of reading a table rejects a file that is not UTF-8, unless its encoding is named.

use std::fmt::Write as _;
use std::time::Duration;

use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::CommandOutput;
use crate::server::{KEY, LiveServer};

/// Each encoding, with a name in it and in UTF-8.
const NAMES: [(&str, &[u8], &str); 2] =
    [("windows-1250", b"Dvo\xf8\xe1k", "Dvořák"), ("windows-1254", b"Ay\xfee", "Ayşe")];
/// More rows than an import or an upload stores at a time.
const MANY_ROWS: usize = 5_000;

fn start_server() -> LiveServer {
    let files = [
        ("templates/hello/meta.toml", "description = \"Hello\"\nchannels = [\"email\"]\nlocale = \"en\"\n"),
        ("templates/hello/subject.txt", "Hello"),
        ("templates/hello/text.txt", "{{ note }}"),
    ];
    LiveServer::start_with(Runtime::new().unwrap(), None, "[templates]\npath = \"{dir}/templates\"\n", |dir| {
        std::fs::create_dir_all(dir.path().join("templates/hello")).unwrap();
        files.iter().for_each(|(name, text)| std::fs::write(dir.path().join(name), text).unwrap());
    })
}

/// Returns a table whose last cell is `name`, below `ascii_row_count` other rows.
fn table(header: &str, ascii_row_count: usize, name: &[u8]) -> Vec<u8> {
    let mut text = format!("{header}\r\n");
    (0..ascii_row_count).for_each(|row| write!(text, "u{row},u{row}@example.com,Ann\r\n").unwrap());
    [text.as_bytes(), b"last,last@example.com,", name, b"\r\n"].concat()
}

fn run(server: &LiveServer, args: &[&str], file: &[u8]) -> CommandOutput {
    std::fs::write(server.dir.path().join("file.csv"), file).unwrap();
    let env = [("BELFRY_API_KEY", KEY), ("BELFRY_SERVER", &server.url())];
    super::run(server.dir.path(), &[args, &["file.csv"]].concat(), &env)
}

fn assert_explains(message: &str) {
    let line = format!("line {} is not UTF-8", MANY_ROWS + 2);
    assert!([&line, "the encoding option", "\"CSV UTF-8\""].iter().all(|part| message.contains(part)), "{message}");
}

fn wait_for_only_email(server: &LiveServer) -> String {
    wait_until("the email is sent", Duration::from_secs(30), || {
        let [message] = &server.get("/v1/outbox")["messages"].as_array()?.clone()[..] else { return None };
        Some(message["message"]["text"].as_str()?.trim().to_owned())
    })
}

#[test]
fn imports_store_nothing_from_a_file_in_an_unnamed_encoding() {
    for (encoding, bytes, name) in NAMES {
        let server = start_server();
        for (command, header, list, field, expected) in [
            (&["recipients", "import"][..], "user_id,email,name", "/v1/recipients", "name", name),
            (&["topics", "import", "news"], "user_id,email,name", "/v1/topics", "name", "news"),
            (&["suppressions", "import"], "row,address,note", "/v1/suppressions", "note", name),
        ] {
            let output = run(&server, command, &table(header, MANY_ROWS, bytes));
            assert_eq!((output.code, &server.get(list)["data"]), (2, &json!([])), "{output:?}");
            assert_explains(&output.stderr);
            let output = run(&server, &[command, &["--encoding", encoding]].concat(), &table(header, 0, bytes));
            assert_eq!((output.code, &server.get(list)["data"][0][field]), (0, &json!(expected)), "{output:?}");
        }
    }
}

#[test]
fn a_shadow_comparison_takes_an_encoding() {
    let server = start_server();
    for (encoding, bytes, name) in NAMES {
        assert_explains(&run(&server, &["shadow", "compare"], &table("row,to,reference", MANY_ROWS, bytes)).stderr);
        let output = run(&server, &["shadow", "compare", "--encoding", encoding], &table("row,to,reference", 0, bytes));
        assert!(output.stdout.contains(name), "{output:?}");
    }
}

#[test]
fn broadcast_send_sends_nothing_from_a_file_in_an_unnamed_encoding() {
    let command = ["broadcast", "send", "--name", "news", "--class", "transactional", "--template", "hello", "--yes"];
    for (encoding, bytes, name) in NAMES {
        let server = start_server();
        let output = run(&server, &command, &table("id,email,note", MANY_ROWS, bytes));
        assert_eq!(output.code, 2, "{output:?}");
        assert_explains(&output.stderr);
        let output =
            run(&server, &[&command[..], &["--encoding", encoding]].concat(), &table("id,email,note", 0, bytes));
        assert_eq!(output.code, 0, "{output:?}");
        assert_eq!(wait_for_only_email(&server), name);
    }
}

#[test]
fn an_upload_in_an_unnamed_encoding_leaves_a_broadcast_without_an_audience() {
    for (encoding, bytes, name) in NAMES {
        let server = start_server();
        let request = json!({"name": "News", "notification": {"class": "transactional", "template": "hello"}});
        let broadcast = server.call("POST", "/v1/broadcasts", Some("news"), Some(&request)).1;
        let path = format!("/v1/broadcasts/{}", broadcast["id"].as_str().unwrap());
        let upload = |query: &str, file: Vec<u8>| {
            let request = server.request("PUT", &format!("{path}/audience{query}")).header("content-type", "text/csv");
            server.runtime.block_on(async {
                let response = request.body(file).send().await.unwrap();
                (response.status().as_u16(), response.json::<Value>().await.unwrap())
            })
        };
        let start = || server.call("POST", &format!("{path}/start"), None, Some(&json!({}))).0;
        let (status, problem) = upload("", table("id,email,note", MANY_ROWS, bytes));
        assert_eq!((status, &problem["errors"][0]["code"], start()), (422, &json!("invalid_encoding"), 409));
        assert_explains(problem["errors"][0]["detail"].as_str().unwrap());
        assert_eq!((upload(&format!("?encoding={encoding}"), table("id,email,note", 0, bytes)).0, start()), (200, 200));
        assert_eq!(wait_for_only_email(&server), name);
    }
}
