//! Tests `broadcast send` end to end, from files saved by spreadsheet programs to the text of the emails.

use std::time::Duration;

use belfry_test_support::wait::wait_until;
use tokio::runtime::Runtime;

use crate::server::{KEY, LiveServer};

const TEMPLATE_TEXT: &str = "{{ first_name }} {{ zip }} {{ 'gold' if points > 100 else 'basic' }} {{ 'VIP' if vip else 'regular' }} \
                    {{ total|decimal(2) }} {{ due|date('long') }}";

const CONFIG: &str = "[templates]\npath = \"{dir}/templates\"\n\
                      [classes.activity]\nguarantee = \"at_least_once\"\ndigest_window = \"1h\"\ndigest_max_items = 3\n";

fn start_server(template: &str) -> LiveServer {
    LiveServer::start_with(Runtime::new().unwrap(), None, CONFIG, |dir| {
        let folder = dir.path().join("templates/facts");
        std::fs::create_dir_all(&folder).unwrap();
        let meta = "description = \"Facts\"\nchannels = [\"email\"]\nlocale = \"en\"\n";
        for (name, text) in [("meta.toml", meta), ("subject.txt", "News"), ("text.txt", template)] {
            std::fs::write(folder.join(name), text).unwrap();
        }
    })
}

fn send_broadcast(server: &LiveServer, file: &[u8], flags: &[&str]) -> (i32, String) {
    std::fs::write(server.dir.path().join("PEOPLE.CSV"), file).unwrap();
    let url = server.url();
    let args = ["broadcast", "send", "PEOPLE.CSV", "--name", "news", "--template", "facts", "--yes"];
    let env = [("BELFRY_API_KEY", KEY), ("BELFRY_SERVER", url.as_str())];
    let output = super::run(server.dir.path(), &[&args[..], flags].concat(), &env);
    (output.code, output.stderr)
}

fn wait_for_email(server: &LiveServer) -> String {
    wait_until("the email is sent", Duration::from_secs(30), || {
        server.get("/v1/outbox")["messages"][0]["message"]["text"].as_str().map(str::to_owned)
    })
}

#[test]
fn german_spreadsheet_is_rejected_if_damaged_and_otherwise_parsed_correctly() {
    let server = start_server(TEMPLATE_TEXT);
    let file = b"Kunden 2027;;\r\n\r\nKontakt;Vorname;ZIP;Points;VIP;Total;Due\r\n\
                 'mia@example.org;Bj\xf6rk;01234;5;FALSCH;2.400;06.05.2027\r\n";
    let flags = ["--class", "transactional", "--map", "Kontakt=email", "--encoding", "windows-1252"];
    let (code, stderr) = send_broadcast(&server, &[&file[..], b"ole@example.org;\"Ole\"x\r\n"].concat(), &flags);
    assert!(code == 2 && stderr.contains("not started: the file is damaged\n  line 5: has unexpected"), "{stderr}");

    let (code, stderr) = send_broadcast(&server, &[&file[..], b"Summe;;;5\r\n"].concat(), &flags);
    assert_eq!(code, 0, "{stderr}");
    for expected_text in ["Kontakt as email", "line 5: Kontakt must be an email", "line 4: Total has a number that"] {
        assert!(stderr.contains(expected_text), "{expected_text} in {stderr}");
    }
    assert_eq!(wait_for_email(&server).trim(), "Björk 01234 basic regular 2,400.00 May 6, 2027");
}

#[test]
fn cell_values_keep_their_types_in_a_digest() {
    let server = start_server(
        "{% for item in items|sort(attribute='data.points') %}{{ item.data.points }} \
         {{ 'gold' if item.data.points > 100 else 'basic' }} {{ 'VIP' if item.data.vip else '-' }};{% endfor %}",
    );
    let file = b"id,email,Points,VIP\n1,mia@example.org,20,no\n2,mia@example.org,05,yes\n3,mia@example.org,100.5,no\n";
    let (code, stderr) = send_broadcast(&server, file, &["--class", "activity"]);
    assert_eq!(code, 0, "{stderr}");
    assert_eq!(wait_for_email(&server).trim(), "05 basic VIP;20 basic -;100.5 gold -;");
}

#[test]
fn an_opt_out_column_skips_its_rows_unless_it_is_ignored() {
    let server = start_server("{{ status }}");
    let file = b"email,Status,Email Opt Out\nmia@example.org,unsubscribed,true\nole@example.org,subscribed,true\n,x,\n";
    let (code, stderr) = send_broadcast(&server, file, &["--class", "transactional", "--map", "Kontakt=email"]);
    assert!(code != 0 && stderr.contains("the header on line 1 has no column `Kontakt`"), "{stderr}");

    let (code, stderr) = send_broadcast(&server, file, &["--class", "transactional", "--map", "Email Opt Out=ignore"]);
    assert!(code == 0 && stderr.contains("skipped 1 invalid row\n") && stderr.contains("1 would be sent"), "{stderr}");
    assert!(stderr.contains("line 2: Status says that the recipient has opted out"), "{stderr}");
    assert!(!stderr.contains("Opt Out says"), "{stderr}");
}
