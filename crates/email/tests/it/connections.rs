//! SMTP connections: opening, TLS, login, reuse and disconnects.

use std::collections::BTreeSet;
use std::sync::Arc;

use belfry_core::message::EmailMessage;
use belfry_core::ports::provider::Provider as _;
use belfry_core::text::duration::ConfigDuration;
use belfry_domain::outcome::OutcomeKind;
use belfry_domain::{Outcome, ReasonCode};
use belfry_email::smtp::SmtpProvider;
use belfry_email::smtp::config::{AuthMechanism, SmtpConfig, SmtpPoolConfig};
use belfry_test_support::smtp_stub::{SmtpAction, SmtpScript, SmtpStage, SmtpStub, StubTls};

use crate::{
    leased_call, outgoing_email, outgoing_with_key, plain_email, reason_code, send, smtp_config, smtp_provider,
};

#[tokio::test]
async fn a_connection_is_reused_for_many_messages() {
    for extensions in [&["PIPELINING", "8BITMIME"][..], &[]] {
        let stub = SmtpStub::start(SmtpScript::default().with_extensions(extensions)).await;
        let provider = smtp_provider(&stub);
        for message_index in 0..20 {
            let outcome =
                send(&provider, &outgoing_with_key(&format!("n{message_index}"), plain_email(), "ann@example.com"))
                    .await;
            assert_eq!(outcome.kind(), OutcomeKind::Accepted);
        }
        assert_eq!((stub.messages().len(), stub.connection_count(), stub.command_count("RSET")), (20, 1, 0));
    }
}

#[tokio::test]
async fn the_connection_limit_is_respected() {
    let stub = SmtpStub::start(SmtpScript::default()).await;
    let provider = Arc::new(SmtpProvider::new(&SmtpConfig { connections: 3, ..smtp_config(&stub.url()) }).unwrap());
    let tasks = (0..60).map(|message_index| {
        let provider = provider.clone();
        tokio::spawn(async move {
            let message = outgoing_with_key(&format!("n{message_index}"), plain_email(), "ann@example.com");
            provider.send(&message, &leased_call()).await.kind()
        })
    });
    for result in futures::future::join_all(tasks).await {
        assert_eq!(result.unwrap(), OutcomeKind::Accepted);
    }
    let stored_messages = stub.messages();
    let message_ids: BTreeSet<_> = stored_messages.iter().map(|message| message.header("Message-ID")).collect();
    assert_eq!((stored_messages.len(), message_ids.len()), (60, 60));
    assert!(stub.connection_count() <= 3, "{}", stub.connection_count());
}

#[tokio::test]
async fn a_connection_closes_at_its_message_count_age_or_idle_limit() {
    let one_hour = ConfigDuration::from_secs(3600);
    for pool_config in [
        SmtpPoolConfig { idle: one_hour, age: one_hour, messages: Some(1) },
        SmtpPoolConfig { idle: one_hour, age: ConfigDuration::from_secs(0), messages: Some(9) },
        SmtpPoolConfig { idle: ConfigDuration::from_secs(0), age: one_hour, messages: Some(9) },
    ] {
        let stub = SmtpStub::start(SmtpScript::default()).await;
        let provider = SmtpProvider::new(&SmtpConfig { reuse: pool_config, ..smtp_config(&stub.url()) }).unwrap();
        for message_index in 0..3 {
            send(&provider, &outgoing_with_key(&format!("n{message_index}"), plain_email(), "ann@example.com")).await;
        }
        stub.wait_for_command("QUIT").await;
        assert_eq!((stub.messages().len(), stub.connection_count()), (3, 3));
    }
}

async fn send_numbered(provider: &SmtpProvider, count: usize) -> Vec<OutcomeKind> {
    let mut outcomes = Vec::new();
    for index in 0..count {
        let message = outgoing_with_key(&format!("n{index}"), plain_email(), "ann@example.com");
        outcomes.push(send(provider, &message).await.kind());
    }
    outcomes
}

#[tokio::test]
async fn a_used_connection_that_refuses_mail_or_data_is_replaced_within_the_attempt() {
    use OutcomeKind::{Accepted, Throttled};
    for extensions in [&["PIPELINING"][..], &[]] {
        for (stage, second_outcome, connection_count) in [
            (SmtpStage::Mail, Accepted, 2),
            (SmtpStage::Data, Accepted, 2),
            (SmtpStage::Rcpt, Throttled, 1),
            (SmtpStage::Dot, Throttled, 1),
        ] {
            let refusal = SmtpAction::Reply("452 4.4.5 No more messages in this session".into());
            let stub = SmtpStub::start(SmtpScript::default().with_extensions(extensions).nth(stage, 2, refusal)).await;
            let outcomes = send_numbered(&smtp_provider(&stub), 3).await;
            assert_eq!(outcomes, [Accepted, second_outcome, Accepted], "{stage:?}");
            assert_eq!(stub.connection_count(), connection_count, "{stage:?}");
        }
    }
}

#[tokio::test]
async fn a_server_that_refuses_every_message_gets_one_extra_try_in_all() {
    let stub = SmtpStub::start(SmtpScript::default()).await;
    let provider = smtp_provider(&stub);
    assert_eq!(send_numbered(&provider, 1).await, [OutcomeKind::Accepted]);
    stub.set_script(SmtpScript::default().always(SmtpStage::Data, SmtpAction::Reply("451 4.3.0 Later".into())));
    assert_eq!(send_numbered(&provider, 5).await, [OutcomeKind::NotAccepted; 5]);
    assert_eq!((stub.connection_count(), stub.command_count("DATA")), (2, 1 + 5 + 1));
}

#[tokio::test]
async fn a_connection_to_exim_carries_ten_messages_unless_a_limit_is_set() {
    for (greeting, messages, connection_count) in [
        ("220 mx.test ESMTP Exim 4.96 Mon, 04 Jan 2027 10:00:00 +0000", None, 3),
        ("220-mx.test ESMTP Exim 4.98.2 #2\r\n220 No unsolicited mail", None, 3),
        ("220 mx.test ESMTP Exim 4.96", Some(500), 1),
        ("220 exim.test ESMTP Postfix", None, 1),
    ] {
        let script = SmtpScript::default().always(SmtpStage::Greeting, SmtpAction::Reply(greeting.into()));
        let stub = SmtpStub::start(script).await;
        let reuse = SmtpPoolConfig { messages, ..SmtpPoolConfig::default() };
        let provider = SmtpProvider::new(&SmtpConfig { reuse, ..smtp_config(&stub.url()) }).unwrap();
        assert_eq!(send_numbered(&provider, 21).await, [OutcomeKind::Accepted; 21]);
        assert_eq!(stub.connection_count(), connection_count, "{greeting}");
    }
}

#[tokio::test]
async fn an_idle_connection_is_closed_without_another_message() {
    let stub = SmtpStub::start(SmtpScript::default()).await;
    let pool_config = SmtpPoolConfig { idle: "20ms".parse().unwrap(), ..SmtpPoolConfig::default() };
    let provider = SmtpProvider::new(&SmtpConfig { reuse: pool_config, ..smtp_config(&stub.url()) }).unwrap();
    send(&provider, &outgoing_email(plain_email())).await;
    stub.wait_for_command("QUIT").await;
    stub.wait_until_closed().await;
}

/// The call is dropped while the server's reply, such as the one to the final dot, is outstanding. If the connection
/// were reused, as lettre's pool does, the next message would mistake the late reply for its own.
#[tokio::test]
async fn a_connection_is_not_reused_after_its_send_future_is_dropped() {
    for phase in [SmtpStage::Dot, SmtpStage::Data, SmtpStage::Rcpt] {
        let stub = SmtpStub::start(SmtpScript::default().once(phase, SmtpAction::ReplyOnRelease)).await;
        let provider = Arc::new(smtp_provider(&stub));
        let send_task = tokio::spawn({
            let provider = provider.clone();
            async move { provider.send(&outgoing_with_key("one", plain_email(), "ann@example.com"), &leased_call()).await }
        });
        stub.wait_for_command("RCPT").await;
        if phase == SmtpStage::Dot {
            stub.wait_for_messages(1).await;
        }
        send_task.abort();
        assert!(send_task.await.unwrap_err().is_cancelled());
        let outcome = send(&provider, &outgoing_with_key("two", plain_email(), "ann@example.com")).await;
        assert_eq!(outcome.kind(), OutcomeKind::Accepted);
        assert_eq!(stub.connection_count(), 2);
        assert_eq!(stub.messages().last().unwrap().connection_index, 1);
    }
}

/// Disconnects at twelve byte offsets. The server stores the message only if it read the last byte, and in that case
/// the outcome is never "not accepted".
#[tokio::test]
async fn a_disconnect_is_never_accepted_and_is_unknown_if_the_server_stored_the_message() {
    let baseline_stub = SmtpStub::start(SmtpScript::default()).await;
    send(&smtp_provider(&baseline_stub), &outgoing_email(plain_email())).await;
    let total_len = baseline_stub.bytes_read(0);
    let message_len = baseline_stub.messages()[0].bytes.len() + 3;
    let body_start = total_len - message_len;
    let offsets = [
        1,
        7,
        body_start - 40,
        body_start - 20,
        body_start - 6,
        body_start - 1,
        body_start + 1,
        body_start + message_len / 2,
        total_len - 5,
        total_len - 3,
        total_len - 1,
        total_len,
    ];
    for offset in offsets {
        let stub = SmtpStub::start(SmtpScript::default().close_first_connection_after(offset)).await;
        let outcome = send(&smtp_provider(&stub), &outgoing_email(plain_email())).await;
        stub.wait_until_closed().await;
        let stored_count = stub.messages().len();
        assert_eq!(stored_count, usize::from(offset == total_len), "{offset} of {total_len}");
        assert_ne!(outcome.kind(), OutcomeKind::Accepted, "{offset}");
        if offset < body_start {
            assert_eq!(
                (outcome.kind(), reason_code(&outcome)),
                (OutcomeKind::NotAccepted, ReasonCode::Unreachable),
                "{offset}"
            );
        }
        if stored_count == 1 {
            assert_eq!(outcome.kind(), OutcomeKind::Unknown, "{offset}");
        }
    }
}

#[tokio::test]
async fn a_rejection_in_the_middle_of_the_message_is_detected() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let server = tokio::spawn(async move {
        use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
        let (mut stream, _) = listener.accept().await.unwrap();
        stream.write_all(b"220 x\r\n").await.unwrap();
        for raw_reply in [&b"250 x\r\n"[..], b"250 x\r\n", b"250 x\r\n", b"354 x\r\n552 5.3.4 too big\r\n"] {
            assert!(stream.read(&mut [0; 4096]).await.unwrap() > 0);
            stream.write_all(raw_reply).await.unwrap();
        }
        let mut remaining_bytes = Vec::new();
        stream.read_to_end(&mut remaining_bytes).await.unwrap();
        remaining_bytes
    });
    let outcome =
        send(&SmtpProvider::new(&smtp_config(&format!("smtp://{address}"))).unwrap(), &outgoing_email(plain_email()))
            .await;
    assert_eq!((outcome.kind(), reason_code(&outcome)), (OutcomeKind::Refused, ReasonCode::TooLarge));
    let remaining_bytes = server.await.unwrap();
    assert!(!remaining_bytes.windows(5).any(|window| window == b"\r\n.\r\n"), "the dot was not written");
}

/// The connection is dropped instead: ending DATA with the final dot would submit an empty message to unknown
/// recipients.
#[tokio::test]
async fn nothing_is_sent_when_a_354_follows_a_rejected_recipient() {
    let script = SmtpScript::default()
        .once(SmtpStage::Rcpt, SmtpAction::Reply("550 5.1.1 unknown".to_owned()))
        .once(SmtpStage::Data, SmtpAction::Reply("354 go on".to_owned()));
    let stub = SmtpStub::start(script).await;
    let provider = smtp_provider(&stub);
    assert_eq!(send(&provider, &outgoing_email(plain_email())).await.kind(), OutcomeKind::RecipientGone);
    assert_eq!(send(&provider, &outgoing_email(plain_email())).await.kind(), OutcomeKind::Accepted);
    assert_eq!((stub.messages().len(), stub.messages()[0].connection_index), (1, 1));
}

/// lettre's reply parser rejects both a code such as 571 (second digit above 5) and non-ASCII reply text like this.
#[tokio::test]
async fn unusual_replies_are_parsed() {
    let stub =
        SmtpStub::start(SmtpScript::default().once(SmtpStage::Rcpt, SmtpAction::Reply("571 5.7.1 denied".to_owned())))
            .await;
    let provider = smtp_provider(&stub);
    let outcome = send(&provider, &outgoing_email(plain_email())).await;
    assert_eq!((outcome.kind(), reason_code(&outcome)), (OutcomeKind::Refused, ReasonCode::PolicyRefused));
    stub.set_script(
        SmtpScript::default()
            .once(SmtpStage::Dot, SmtpAction::Reply("250-2.6.0 ok\n250 2.6.0 queued as \u{e9}".to_owned())),
    );
    assert_eq!(send(&provider, &outgoing_email(plain_email())).await.kind(), OutcomeKind::Accepted);
}

#[tokio::test]
async fn a_closed_port_is_unreachable() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    drop(listener);
    let outcome =
        send(&SmtpProvider::new(&smtp_config(&format!("smtp://{address}"))).unwrap(), &outgoing_email(plain_email()))
            .await;
    assert_eq!((outcome.kind(), reason_code(&outcome)), (OutcomeKind::NotAccepted, ReasonCode::Unreachable));
    assert!(outcome.reason().detail.as_ref().unwrap().starts_with("Connection refused"), "{outcome:?}");
}

fn config_with_tls(stub: &SmtpStub, tls: &StubTls, scheme: &str) -> SmtpConfig {
    SmtpConfig { ca_file: Some(tls.ca_file.clone()), ..smtp_config(&format!("{scheme}://{}", stub.address())) }
}

#[tokio::test]
async fn sends_over_starttls_and_implicit_tls() {
    let tls = StubTls::new();
    for (script, scheme) in
        [(SmtpScript::default().with_starttls(&tls), "smtp"), (SmtpScript::default().with_implicit_tls(&tls), "smtps")]
    {
        let stub = SmtpStub::start(script).await;
        let provider = SmtpProvider::new(&config_with_tls(&stub, &tls, scheme)).unwrap();
        for message_index in 0..3 {
            let outcome =
                send(&provider, &outgoing_with_key(&format!("n{message_index}"), plain_email(), "ann@example.com"))
                    .await;
            assert_eq!(outcome.kind(), OutcomeKind::Accepted, "{scheme} {outcome:?}");
        }
        assert!(stub.messages().iter().all(|message| message.is_encrypted));
        assert_eq!(stub.connection_count(), 1, "{scheme}");
        stub.close_idle_with("421 4.4.2 idle").await;
        assert_eq!(send(&provider, &outgoing_email(plain_email())).await.kind(), OutcomeKind::Accepted);
        assert_eq!((stub.messages().len(), stub.connection_count(), stub.command_count("MAIL")), (4, 2, 4), "{scheme}");
    }
}

#[tokio::test]
async fn an_untrusted_certificate_or_missing_starttls_fails() {
    let (tls, other_tls) = (StubTls::new(), StubTls::new());
    for (script, scheme) in [
        (SmtpScript::default().with_starttls(&tls), "smtp"),
        (SmtpScript::default().with_implicit_tls(&tls), "smtps"),
        (SmtpScript::default(), "smtp"),
    ] {
        let stub = SmtpStub::start(script).await;
        let provider = SmtpProvider::new(&config_with_tls(&stub, &other_tls, scheme)).unwrap();
        let outcome = send(&provider, &outgoing_email(plain_email())).await;
        assert_eq!(
            (outcome.kind(), reason_code(&outcome)),
            (OutcomeKind::NotAccepted, ReasonCode::TlsFailed),
            "{outcome:?}"
        );
        assert_eq!(provider.check().await.unwrap_err().reason.code, ReasonCode::TlsFailed);
        assert_eq!(stub.command_count("MAIL"), 0);
    }
}

/// Plain text that a man in the middle appends must not be treated as if it had arrived over TLS.
#[tokio::test]
async fn plain_text_after_the_starttls_reply_is_rejected() {
    let tls = StubTls::new();
    let script = SmtpScript::default()
        .with_starttls(&tls)
        .once(SmtpStage::StartTls, SmtpAction::Reply("220 go\n250 injected".to_owned()));
    let stub = SmtpStub::start(script).await;
    let outcome =
        send(&SmtpProvider::new(&config_with_tls(&stub, &tls, "smtp")).unwrap(), &outgoing_email(plain_email())).await;
    assert_eq!((outcome.kind(), reason_code(&outcome)), (OutcomeKind::NotAccepted, ReasonCode::TlsFailed));
}

#[tokio::test]
async fn authenticates_with_every_mechanism() {
    let tls = StubTls::new();
    for auth in [AuthMechanism::Plain, AuthMechanism::Login, AuthMechanism::Xoauth2] {
        let stub =
            SmtpStub::start(SmtpScript::default().with_starttls(&tls).with_login("shop@example.com", "päss")).await;
        let url = format!("smtp://shop%40example.com@{}", stub.address());
        let provider_with_password = |password: &str| {
            let ca_file = Some(tls.ca_file.clone());
            SmtpProvider::new(&SmtpConfig { auth, ca_file, password: Some(password.into()), ..smtp_config(&url) })
                .unwrap()
        };
        let outcome = send(&provider_with_password("päss"), &outgoing_email(plain_email())).await;
        assert_eq!(outcome.kind(), OutcomeKind::Accepted, "{auth:?} {outcome:?}");
        assert_eq!(stub.messages()[0].login.as_deref(), Some("shop@example.com"));
        provider_with_password("päss").check().await.unwrap();
        assert_eq!(
            provider_with_password("wrong").check().await.unwrap_err().reason.code,
            ReasonCode::CredentialRefused,
            "{auth:?}"
        );
        assert!(
            matches!(
                send(&provider_with_password("wrong"), &outgoing_email(plain_email())).await,
                Outcome::Throttled { .. }
            ),
            "{auth:?}"
        );
    }
}

#[tokio::test]
async fn a_connection_check_sends_no_email() {
    let stub = SmtpStub::start(SmtpScript::default()).await;
    smtp_provider(&stub).check().await.unwrap();
    stub.wait_until_closed().await;
    assert_eq!((stub.command_count("NOOP"), stub.command_count("QUIT"), stub.command_count("MAIL")), (1, 1, 0));
    let rejecting_stub = SmtpStub::start(
        SmtpScript::default().always(SmtpStage::Greeting, SmtpAction::Reply("554 5.3.2 no".to_owned())),
    )
    .await;
    let reason = smtp_provider(&rejecting_stub).check().await.unwrap_err().reason;
    assert_eq!((reason.code, reason.detail.as_deref()), (ReasonCode::Unreachable, Some("554 5.3.2 no")));
}

#[tokio::test]
async fn credentials_and_codes_quoted_by_the_server_are_redacted() {
    let reply_quoting = |secret: &str| SmtpAction::Reply(format!("535 5.7.8 shop may not log in with {secret}"));
    let auth_plain_token = "AHNob3AAaHVudGVyMi1TRUNSRVQ=";
    for quoted_secret in ["hunter2-SECRET", auth_plain_token] {
        let script = SmtpScript::default()
            .with_login("shop", "hunter2-SECRET")
            .once(SmtpStage::Auth, reply_quoting(quoted_secret));
        let stub = SmtpStub::start(script).await;
        let url = format!("smtp://shop@{}", stub.address());
        let provider =
            SmtpProvider::new(&SmtpConfig { password: Some("hunter2-SECRET".into()), ..smtp_config(&url) }).unwrap();
        let outcome = send(&provider, &outgoing_email(plain_email())).await;
        assert_eq!(outcome.reason().detail.as_deref(), Some("535 5.7.8 … may not log in with …"));
        stub.set_script(
            SmtpScript::default()
                .with_login("shop", "hunter2-SECRET")
                .once(SmtpStage::Auth, reply_quoting(quoted_secret)),
        );
        assert_eq!(
            provider.check().await.unwrap_err().reason.detail.as_deref(),
            Some("535 5.7.8 … may not log in with …")
        );
    }
    let blocked_reply = SmtpAction::Reply("550 5.7.1 blocked: Your code is 482913".to_owned());
    let stub = SmtpStub::start(SmtpScript::default().once(SmtpStage::Dot, blocked_reply)).await;
    let code_mail = EmailMessage { subject: "Your code is 482 913".into(), text: "482 913\n".into(), ..plain_email() };
    let outcome = send(&smtp_provider(&stub), &outgoing_email(code_mail)).await;
    assert_eq!(outcome.reason().detail.as_deref(), Some("550 5.7.1 blocked: Your code is …"));
}
