//! Tests `integrations.smtp.keep_headers` from a mail library to the next relay.

use belfry_test_support::programs::{python, stdout_of};
use belfry_test_support::smtp_stub::{ReceivedEmail, SmtpScript, SmtpStub};
use belfry_test_support::wait::wait_with_progress;
use serde_json::json;
use tokio::runtime::Runtime;

use super::smtp::SmtpClient;
use super::{SMTP_CONFIG, list_notifications};
use crate::server::{KEY, LiveServer};

fn start() -> (LiveServer, SmtpStub) {
    let runtime = Runtime::new().unwrap();
    let relay = runtime.block_on(SmtpStub::start(SmtpScript::default()));
    let config = format!(
        "{SMTP_CONFIG}[channels.email]\nproviders = ['main']\n\
         [providers.main]\nkind = 'smtp'\nurl = '{}'\nfrom = 'shop@example.com'\n",
        relay.url()
    );
    (LiveServer::start_persistent(runtime, &config, &[]), relay)
}

fn wait_for_emails(relay: &SmtpStub, count: usize) -> Vec<ReceivedEmail> {
    wait_with_progress("the relay has every copy", std::time::Duration::from_secs(60), || {
        let emails = relay.messages();
        if emails.len() >= count { Ok(emails) } else { Err(emails.len()) }
    })
}

const SMTPLIB_SCRIPT: &str = r#"
import smtplib, sys
from email.message import EmailMessage
port, key = sys.argv[1:]
m = EmailMessage()
m['From'], m['Sender'], m['Subject'] = 'shop@example.com', 'app@example.com', 'Re: Order 42'
m['To'], m['Cc'] = 'Ann <ann@example.com>, bo@example.com', 'cy@example.com'
m['Bcc'] = ', '.join(f'hidden{n}@example.com' for n in range(140))
m['Message-ID'], m['Thread-Index'] = '<42@shop.example>', 'AQHbWkQ='
m['References'] = ' '.join(f'<{n:016}@shop.example>' for n in range(200))
m.set_content('Hello')
m.add_attachment(b'%PDF', 'application', 'pdf', filename='r\u00e4kning 1/2.pdf')
with smtplib.SMTP('127.0.0.1', int(port), timeout=60) as s:
    s.login('belfry', key)
    assert s.send_message(m) == {} and s.send_message(m) == {}
"#;

#[test]
fn every_recipient_gets_the_original_headers_once_and_nobody_sees_bcc() {
    let (server, relay) = start();
    stdout_of(python(SMTPLIB_SCRIPT).args([server.smtp_address().port().to_string(), KEY.to_owned()]));
    let notifications = list_notifications(&server);
    assert!(!notifications.is_empty() && notifications.iter().all(|notification| notification["repeats"] == 1));
    let emails = wait_for_emails(&relay, 143);
    let mut recipients: Vec<_> = emails.iter().map(|email| email.to.join(" ")).collect();
    recipients.sort();
    recipients.dedup();
    assert_eq!((emails.len(), recipients.len()), (143, 143));
    let references = Vec::from_iter((0..200).map(|number| format!("<{number:016}@shop.example>"))).join(" ");
    for email in emails {
        for (name, value) in [
            ("To", "Ann <ann@example.com>, bo@example.com"),
            ("Cc", "cy@example.com"),
            ("Sender", "app@example.com"),
            ("Message-ID", "<42@shop.example>"),
            ("Thread-Index", "AQHbWkQ="),
            ("References", &references),
        ] {
            assert_eq!(email.header(name).as_deref(), Some(value), "{name}");
        }
        let text = email.text();
        assert!(email.to.len() == 1 && !text.contains("hidden") && text.contains("r%C3%A4kning%201_2.pdf"), "{text}");
    }
}

#[test]
fn a_suppressed_recipient_is_shown_but_not_sent_to_and_a_second_send_has_a_new_message_id() {
    let (server, relay) = start();
    server.post("/v1/suppressions", "s", &json!({"channel": "email", "address": "bo@example.com"}));
    let email = "Message-ID: <1@shop.example>\r\nCc: ann@example.com, bo@example.com\r\nSubject: Hi\r\n\r\nHi\r\n";
    let mut client = SmtpClient::connect_and_log_in(server.smtp_address(), KEY);
    client.send_email(&["ann@example.com", "bo@example.com"], email, "250 ");
    let notifications = list_notifications(&server);
    let records =
        Vec::from_iter(notifications.iter().map(|entry| server.wait_until_terminal(entry["id"].as_str().unwrap())));
    let sent = records.iter().find(|record| record["state"] == "accepted").unwrap();
    let delivery = sent["deliveries"][0]["id"].as_str().unwrap();
    server.post(&format!("/v1/deliveries/{delivery}/send-again"), "again", &json!({"after_send": 1}));
    let [first, second] = &wait_for_emails(&relay, 2)[..] else { panic!("expected two emails") };
    assert_eq!([&first.to[..], &second.to[..]], [["ann@example.com"]; 2]);
    assert_eq!((first.header("To"), first.header("Cc").unwrap()), (None, "ann@example.com, bo@example.com".to_owned()));
    assert_eq!(first.header("Message-ID").unwrap(), "<1@shop.example>");
    assert!(second.header("Message-ID").unwrap().ends_with("@example.com>"));
}

#[test]
fn an_email_with_only_bcc_recipients_is_addressed_to_each_of_them() {
    let (server, relay) = start();
    let email = "Message-ID: <1@shop.example>\r\nTo: undisclosed-recipients:;\r\n\
        Bcc: ann@example.com, bo@example.com\r\nSubject: Hi\r\n\r\nHi\r\n";
    let mut client = SmtpClient::connect_and_log_in(server.smtp_address(), KEY);
    client.send_email(&["ann@example.com", "bo@example.com"], email, "250 ");
    for email in wait_for_emails(&relay, 2) {
        assert_eq!((email.header("To").as_ref(), email.header("Bcc")), (email.to.first(), None));
    }
}
