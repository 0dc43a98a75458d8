//! Tests the SMTP integration at the protocol level.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_test_support::redis::RedisServer;
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::{SMTP_CONFIG, list_notifications, messages_to, start_node};
use crate::cli::server_process::ServerProcess;
use crate::server::{KEY, LiveServer, on_both_stores};

const ANN_ADDRESS: &str = "ann@example.com";
const EMAIL: &str = "Message-ID: <1@shop.example>\r\nSubject: Hello\r\n\r\nHello\r\n";

pub(crate) struct SmtpClient(BufReader<TcpStream>);

impl SmtpClient {
    fn connect(address: SocketAddr) -> Self {
        let stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        Self(BufReader::new(stream))
    }

    pub(crate) fn connect_and_log_in(address: SocketAddr, key: &str) -> Self {
        let mut client = Self::connect(address);
        client.expect_reply("220 ");
        client.command("EHLO shop", "250 AUTH");
        client.command(&auth_command(key), "235 ");
        client
    }

    fn write(&mut self, text: &str) {
        self.0.get_mut().write_all(text.as_bytes()).unwrap();
    }

    /// Reads a reply, asserts how its last line starts, and returns that line.
    #[track_caller]
    fn expect_reply(&mut self, expected_prefix: &str) -> String {
        let last_line =
            (&mut self.0).lines().map(Result::unwrap).find(|line| line.as_bytes()[3] == b' ').unwrap_or_default();
        assert!(last_line.starts_with(expected_prefix), "{last_line}");
        last_line
    }

    #[track_caller]
    fn command(&mut self, command: &str, expected_prefix: &str) -> String {
        self.write(&format!("{command}\r\n"));
        self.expect_reply(expected_prefix)
    }

    /// Pipelines MAIL, RCPT and DATA, and reads the replies up to where the message body starts.
    fn begin_email(&mut self, to: &[&str]) {
        let rcpt_lines: Vec<_> = to.iter().map(|address| format!("RCPT TO:<{address}>\r\n")).collect();
        self.write(&format!("MAIL FROM:<shop@example.com>\r\n{}DATA\r\n", rcpt_lines.concat()));
        (0..=to.len()).for_each(|_| drop(self.expect_reply("250 ")));
        self.expect_reply("354 ");
    }

    #[track_caller]
    pub(crate) fn send_email(&mut self, to: &[&str], email: &str, expected_prefix: &str) -> String {
        self.begin_email(to);
        self.command(&format!("{email}."), expected_prefix)
    }
}

fn auth_command(key: &str) -> String {
    format!("AUTH PLAIN {}", STANDARD.encode(format!("\0belfry\0{key}")))
}

#[test]
fn an_email_is_deduplicated_per_recipient_across_split_retries() {
    on_both_stores(SMTP_CONFIG, |server| {
        let mut client = SmtpClient::connect_and_log_in(server.smtp_address(), KEY);
        let first_reply = client.send_email(&[ANN_ADDRESS, "bo@example.com"], EMAIL, "250 2.0.0 Queued as ntf_");
        let relayed_email = format!("Received: by another relay\r\nX-Spam-Score: 2\r\n{EMAIL}");
        let duplicate_reply = client.send_email(&["Ann@Example.com"], &relayed_email, "250 2.0.0 Already queued");
        assert!(first_reply.contains(duplicate_reply.rsplit(' ').next().unwrap()), "{first_reply} {duplicate_reply}");
        client.send_email(&["bo@example.com", "cy@example.com"], EMAIL, "250 2.0.0 Queued");
        client.send_email(&[ANN_ADDRESS], &EMAIL.replace("\nHello", "\nBye"), "554 5.6.0 The Message-ID");
        assert_eq!([ANN_ADDRESS, "bo@example.com", "cy@example.com"].map(|to| messages_to(server, to).len()), [1; 3]);
        let metrics = server.metrics();
        assert!(metrics.contains("belfry_smtp_in_total{outcome=\"accepted\"} 3\n"), "{metrics}");
        assert!(metrics.contains("hop=\"smtp\""), "{metrics}");
    });
}

#[test]
fn slow_email_is_rejected_without_authentication_or_with_a_revoked_key() {
    let server = start_node(SMTP_CONFIG, &[]);
    let read_only_key = server.post("/v1/keys", "k", &json!({"can": ["read"]}));
    let mut client = SmtpClient::connect(server.smtp_address());
    client.expect_reply("220 ");
    client.command("EHLO shop", "250 ");
    client.command("MAIL FROM:<>", "530 ");
    client.command(&format!("RCPT TO:<{ANN_ADDRESS}>"), "503 ");
    client.command("DATA", "503 ");
    client.command(&auth_command(read_only_key["key"].as_str().unwrap()), "535 5.7.8 The API key lacks");
    ["535 ", "535 ", "421 "].into_iter().for_each(|reply| drop(client.command(&auth_command("guess"), reply)));

    let restricted_key = server.post("/v1/keys", "k", &json!({"only": {}}));
    let mut client = SmtpClient::connect(server.smtp_address());
    client.expect_reply("220 ");
    client.command("EHLO shop", "250 ");
    client.command(&auth_command(restricted_key["key"].as_str().unwrap()), "535 5.7.8 A restricted API key");

    let send_key = server.post("/v1/keys", "k", &json!({}));
    let mut client = SmtpClient::connect_and_log_in(server.smtp_address(), send_key["key"].as_str().unwrap());
    server.call("DELETE", &format!("/v1/keys/{}", send_key["id"].as_str().unwrap()), None, None);
    belfry_test_support::wait::wait_until("the SMTP listener rejects the revoked key", Duration::from_secs(60), || {
        client.send_email(&[ANN_ADDRESS], "Subject: no key\r\n\r\n", "5").starts_with("530 ").then_some(())
    });
    assert_eq!(list_notifications(&server).len(), 0);
}

#[test]
fn unsupported_email_is_rejected_with_a_reason() {
    let server = start_node(
        &format!(
            "{SMTP_CONFIG}{}",
            crate::regions::region_config("eu", "https://us.example", "recipients.us = ['us-']")
        ),
        &[],
    );
    let mut client = SmtpClient::connect_and_log_in(server.smtp_address(), KEY);
    let nested_parts = "Content-Type: message/rfc822\r\n\r\n".repeat(20_000);
    let truncated_japanese =
        "Content-Type: text/plain; charset=shift_jis\r\nContent-Transfer-Encoding: base64\r\n\r\ngrGC\r\n";
    for (email, reply_code, expected_reason) in [
        ("Subject: Hello\r\n\r\nHello\r\n".to_owned(), "554 ", "a Message-ID or an X-Belfry-Key header is required"),
        (format!("X-Belfry-Class: spam\r\n{EMAIL}"), "554 ", "/class is not a configured class"),
        (format!("X-Belfry-Klass: code\r\n{EMAIL}"), "554 ", "must be one of Key, Class"),
        (format!("Content-Type: application/pkcs7-mime\r\n{EMAIL}"), "554 ", "signed or encrypted"),
        (format!("X-Belfry-Key: 1\r\n{truncated_japanese}"), "554 ", "UTF-8"),
        (format!("X-Belfry-Key: 1\r\n{nested_parts}"), "554 ", "more than 1,000 parts, 64 levels"),
        (format!("X-Belfry-Recipient: us-ann\r\n{EMAIL}"), "551 ", "region us"),
        (format!("{EMAIL}{}\r\n", "x".repeat(15 << 20)), "552 ", "too large"),
    ] {
        let reply = client.send_email(&[ANN_ADDRESS], &email, reply_code);
        assert!(reply.contains(expected_reason), "{reply}");
    }
    client.command("MAIL FROM:<> SIZE=99000000", "552 ");
    client.command("MAIL FROM:<>", "250 ");
    client.command("RCPT TO:<ann@[127.0.0.1]>", "5");
    (0..1_000).for_each(|index| drop(client.command(&format!("RCPT TO:<{index}@example.com>"), "250 ")));
    client.command(&format!("RCPT TO:<{ANN_ADDRESS}>"), "452 ");
    assert_eq!(list_notifications(&server).len(), 0);
}

#[test]
fn an_invitation_keeps_its_alternatives_image_and_headers() {
    let server = start_node(SMTP_CONFIG, &[]);
    let email = "Message-ID: <2@shop.example>\r\nSubject: =?big5?B?s3Gqvg==?=\r\nX-Tag: a\r\nX-Tag: b\r\n\
        Content-Type: multipart/alternative; boundary=outer\r\n\r\n\
        --outer\r\nContent-Type: multipart/related; boundary=inner\r\n\r\n\
        --inner\r\nContent-Type: text/html\r\n\r\n<img src=\"cid:maps/1\">\r\n\
        --inner\r\nContent-Type: image/png\r\nContent-ID: <maps/1>\r\n\r\nPNG\r\n--inner--\r\n\
        --outer\r\nContent-Type: text/calendar; method=CANCEL\r\n\r\nBEGIN:VCALENDAR\r\n--outer--\r\n";
    let mut client = SmtpClient::connect_and_log_in(server.smtp_address(), KEY);
    client.send_email(&[ANN_ADDRESS], email, "250 2.0.0 Queued");
    client.send_email(&[ANN_ADDRESS], email, "250 2.0.0 Already queued");
    let [sent_email] = &messages_to(&server, ANN_ADDRESS)[..] else { panic!("expected one email") };
    assert_eq!([&sent_email["subject"], &sent_email["attachments"][0]["cid"]], ["通知", "maps/1"]);
    assert_eq!(sent_email["headers"], json!([["X-Tag", "a"], ["X-Tag", "b"]]));
    assert_eq!(
        sent_email["alternatives"],
        json!([{"content_type": "text/calendar; method=CANCEL", "text": "BEGIN:VCALENDAR"}])
    );
}

#[test]
fn only_a_dot_between_two_crlfs_ends_a_message() {
    let server = start_node(&format!("{SMTP_CONFIG}require_key = false"), &[]);
    let smuggled_commands = "MAIL FROM:<a@example.com>\r\nRCPT TO:<eve@example.com>\r\nDATA\r\n";
    let long_line = "x".repeat(4095);
    let email = format!("Subject: Hello\r\n\r\n..one\n.\r\n{smuggled_commands}two\n.\n{long_line}\r\n..three\r\n");
    let mut client = SmtpClient::connect_and_log_in(server.smtp_address(), KEY);
    client.send_email(&[ANN_ADDRESS], &email, "250 ");
    client.send_email(&[ANN_ADDRESS], &email, "250 2.0.0 Queued");
    client.command("QUIT", "221 ");
    let expected_text = format!(".one\n.\n{}two\n.\n{long_line}\n.three\n", smuggled_commands.replace('\r', ""));
    assert_eq!(
        messages_to(&server, ANN_ADDRESS).iter().map(|message| message["text"].as_str().unwrap()).collect::<Vec<_>>(),
        [&expected_text; 2]
    );
    assert_eq!(list_notifications(&server).len(), 2);
}

#[test]
fn connections_lines_and_waits_are_bounded() {
    let server = start_node(&format!("{SMTP_CONFIG}max_connections = 1"), &[]);
    let mut first_client = SmtpClient::connect_and_log_in(server.smtp_address(), KEY);
    SmtpClient::connect(server.smtp_address()).expect_reply("421 4.3.2 Too many");
    first_client.write(&"x".repeat(4096));
    first_client.expect_reply("421 4.5.2");

    let server = start_node(&format!("{SMTP_CONFIG}message_timeout = '1s'"), &[]);
    let mut slow_client = SmtpClient::connect_and_log_in(server.smtp_address(), KEY);
    slow_client.begin_email(&[ANN_ADDRESS]);
    slow_client.write(EMAIL);
    server.reload(&format!("{SMTP_CONFIG}command_timeout = '1s'"));
    let mut silent_client = SmtpClient::connect(server.smtp_address());
    silent_client.expect_reply("220 ");
    silent_client.expect_reply("421 4.4.2");
    slow_client.expect_reply("421 4.4.2");
    assert_eq!(list_notifications(&server).len(), 0);
}

#[test]
fn the_client_gets_a_temporary_failure_while_the_store_rejects_writes() {
    let store = RedisServer::start_default();
    let store_config = store.store_config();
    let server = LiveServer::start_with_store(Runtime::new().unwrap(), &store_config, SMTP_CONFIG);
    let mut client = SmtpClient::connect_and_log_in(server.smtp_address(), KEY);
    store.query::<()>(&["CONFIG", "SET", "maxmemory", "1"]);
    client.send_email(&[ANN_ADDRESS], EMAIL, "451 4.3.0");
    store.query::<()>(&["CONFIG", "SET", "maxmemory", "0"]);
    belfry_test_support::wait::wait_until("the email is accepted", Duration::from_secs(60), || {
        client.send_email(&[ANN_ADDRESS], EMAIL, "").starts_with("250 ").then_some(())
    });
    assert_eq!(messages_to(&server, ANN_ADDRESS).len(), 1);
}

#[test]
fn accepted_email_survives_a_kill_and_email_in_transfer_survives_a_drain() {
    let dir = tempfile::tempdir().unwrap();
    let env = [
        ("BELFRY_BOOTSTRAP_KEY", KEY),
        ("BELFRY__INTEGRATIONS__SMTP__ENABLED", "true"),
        ("BELFRY__INTEGRATIONS__SMTP__LISTEN", "127.0.0.1:0"),
    ];
    let start_server = || {
        let server = ServerProcess::start(dir.path(), &["--port", "0"], &env);
        let address: SocketAddr = server.startup_info["smtp"].as_str().unwrap().parse().unwrap();
        (server, SmtpClient::connect_and_log_in(address, KEY), address)
    };
    let (server, mut client, _) = start_server();
    client.send_email(&[ANN_ADDRESS], EMAIL, "250 2.0.0 Queued");
    server.signal(Signal::KILL);
    server.wait_for_exit();

    let (server, mut client, address) = start_server();
    client.send_email(&[ANN_ADDRESS], EMAIL, "250 2.0.0 Already queued");
    let mut idle_client = SmtpClient::connect_and_log_in(address, KEY);
    client.begin_email(&["bo@example.com"]);
    server.signal(Signal::TERM);
    idle_client.expect_reply("421 4.3.2 Shutting down");
    client.command(&format!("{EMAIL}."), "250 2.0.0 Queued");
    client.expect_reply("421 ");
    let (status, log) = server.wait_for_exit();
    assert!(status.success() && !log.contains("example.com") && !log.contains(KEY), "{log}");

    let (_server, mut client, _) = start_server();
    client.send_email(&[ANN_ADDRESS, "bo@example.com"], EMAIL, "250 2.0.0 Already queued");
    assert_eq!(
        ServerProcess::start(dir.path(), &["--port", "0", "--ephemeral"], &env[..1]).startup_info["smtp"],
        Value::Null
    );
}

#[test]
fn another_tenants_sender_is_refused_unless_the_email_is_a_retry() {
    let server = LiveServer::start(Runtime::new().unwrap(), SMTP_CONFIG, &[]);
    let mut client = SmtpClient::connect_and_log_in(server.smtp_address(), KEY);
    let email = format!("From: Billing <billing@ACME.example>\r\n{EMAIL}");
    client.send_email(&[ANN_ADDRESS], &email, "250 ");
    server.reload(&format!("{SMTP_CONFIG}[senders.acme]\ntenants = ['acme']\ndomain = 'acme.example'\n"));
    client.send_email(&[ANN_ADDRESS], &email, "250 ");
    let reply = client.send_email(&[ANN_ADDRESS], &email.replace("<1@", "<2@"), "55");
    assert!(reply.contains("assigned to other tenants"), "{reply}");
}

#[test]
fn the_reply_counts_the_suppressed_recipients() {
    let server = start_node(SMTP_CONFIG, &[]);
    server.post("/v1/suppressions", "-", &json!({"channel": "email", "address": ANN_ADDRESS, "kind": "complaint"}));
    let mut client = SmtpClient::connect_and_log_in(server.smtp_address(), KEY);
    for prefix in ["250 2.0.0 Queued as ntf_", "250 2.0.0 Already queued as ntf_"] {
        let reply = client.send_email(&["bob@example.com", ANN_ADDRESS], EMAIL, prefix);
        assert!(reply.ends_with(" and 1 more (1 suppressed, which will not be sent)"), "{reply}");
    }
    assert!(!client.send_email(&["cy@example.com"], EMAIL, "250 ").contains("suppressed"));
}
