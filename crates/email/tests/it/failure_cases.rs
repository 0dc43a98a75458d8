//! SMTP problems that real users have run into, reproduced against the scripted stub.

use std::sync::Arc;

use belfry_core::ports::provider::Provider as _;
use belfry_core::text::duration::ConfigDuration;
use belfry_domain::outcome::{DuplicateProtection, OutcomeKind, ThrottleScope};
use belfry_domain::{Outcome, ReasonCode};
use belfry_email::smtp::SmtpProvider;
use belfry_email::smtp::config::{SmtpConfig, SmtpTimeouts};
use belfry_test_support::smtp_stub::{SmtpAction, SmtpScript, SmtpStage, SmtpStub, TIMEOUT};

use crate::{
    expired_lease_call, leased_call, outgoing_email, outgoing_with_key, plain_email, reason_code, send, smtp_config,
    smtp_provider,
};

fn reply_action(text: &str) -> SmtpAction {
    SmtpAction::Reply(text.to_owned())
}

/// Asserts that the outcome is `Accepted`, and shows it otherwise.
#[track_caller]
fn assert_accepted(outcome: &Outcome) {
    assert_eq!(outcome.kind(), OutcomeKind::Accepted, "{outcome:?}");
}

#[tokio::test]
async fn a_disconnect_after_the_whole_message_is_unknown_and_the_retry_is_identical() {
    let stub = SmtpStub::start(SmtpScript::default().once(SmtpStage::Dot, SmtpAction::Disconnect)).await;
    let provider = smtp_provider(&stub);
    let outcome = send(&provider, &outgoing_email(plain_email())).await;
    assert_eq!((outcome.kind(), reason_code(&outcome)), (OutcomeKind::Unknown, ReasonCode::CutAfter));
    assert_eq!(stub.wait_for_messages(1).await.len(), 1, "one call sends one message, with no automatic retry");
    assert_accepted(&send(&provider, &outgoing_email(plain_email())).await);
    let copies = stub.wait_for_messages(2).await;
    assert_eq!(copies[0].bytes, copies[1].bytes);
    assert_eq!(copies[0].header("Message-ID"), copies[1].header("Message-ID"));
}

/// Timeouts are per phase. The `data` and `block` timeouts are short, and the reply to the final dot arrives only after
/// they have passed. (The 600 s default has its own test.)
#[tokio::test]
async fn a_late_reply_to_the_final_dot_is_awaited_on_the_same_connection() {
    let stub = SmtpStub::start(SmtpScript::default().once(SmtpStage::Dot, SmtpAction::ReplyOnRelease)).await;
    let timeouts = SmtpTimeouts {
        connect: ConfigDuration::from_secs(20),
        greeting: ConfigDuration::from_secs(20),
        command: ConfigDuration::from_secs(20),
        data: SHORT_TIMEOUT,
        block: SHORT_TIMEOUT,
        end_of_data: ConfigDuration::from_secs(600),
    };
    let provider = Arc::new(SmtpProvider::new(&SmtpConfig { timeouts, ..smtp_config(&stub.url()) }).unwrap());
    let send_task = tokio::spawn({
        let provider = provider.clone();
        async move { provider.send(&outgoing_email(plain_email()), &leased_call()).await }
    });
    stub.wait_for_messages(1).await;
    // Let another call run into an equally short timeout. By then the first call's short timeouts have passed too.
    let stalled_stub = SmtpStub::start(SmtpScript::default().always(SmtpStage::Greeting, SmtpAction::Stall)).await;
    let mut stalled_config = smtp_config(&stalled_stub.url());
    stalled_config.timeouts.greeting = SHORT_TIMEOUT;
    let outcome = send(&SmtpProvider::new(&stalled_config).unwrap(), &outgoing_email(plain_email())).await;
    assert_eq!(reason_code(&outcome), ReasonCode::TimedOutBefore);
    assert!(!send_task.is_finished());
    stub.release();
    assert_accepted(&tokio::time::timeout(TIMEOUT, send_task).await.unwrap().unwrap());
    assert_eq!((stub.messages().len(), stub.connection_count()), (1, 1));
}

/// Stalls the server at the given phase, with a timeout lowered by `shorten_timeout`, and returns the resulting
/// outcome.
async fn send_with_stall(phase: SmtpStage, shorten_timeout: impl FnOnce(&mut SmtpTimeouts)) -> (Outcome, SmtpStub) {
    let stub = SmtpStub::start(SmtpScript::default().once(phase, SmtpAction::Stall)).await;
    let mut config = smtp_config(&stub.url());
    shorten_timeout(&mut config.timeouts);
    let provider = SmtpProvider::new(&config).unwrap();
    let outcome = send(&provider, &outgoing_email(plain_email())).await;
    // The pool's only slot is free again, and the stalled connection is not reused.
    assert_accepted(&send(&provider, &outgoing_with_key("next", plain_email(), "ann@example.com")).await);
    assert_eq!(stub.connection_count(), 2);
    (outcome, stub)
}

const SHORT_TIMEOUT: ConfigDuration = ConfigDuration(std::time::Duration::from_millis(200));

#[tokio::test]
async fn a_server_that_never_greets_times_out() {
    let (outcome, stub) = send_with_stall(SmtpStage::Greeting, |timeouts| timeouts.greeting = SHORT_TIMEOUT).await;
    assert_eq!((outcome.kind(), reason_code(&outcome)), (OutcomeKind::NotAccepted, ReasonCode::TimedOutBefore));
    assert_eq!(stub.messages().len(), 1);
}

#[tokio::test]
async fn a_server_that_stalls_after_ehlo_times_out() {
    let (outcome, stub) = send_with_stall(SmtpStage::Ehlo, |timeouts| timeouts.greeting = SHORT_TIMEOUT).await;
    assert_eq!((outcome.kind(), reason_code(&outcome)), (OutcomeKind::NotAccepted, ReasonCode::TimedOutBefore));
    assert_eq!(stub.messages().len(), 1);
}

#[tokio::test]
async fn a_server_that_stalls_after_rcpt_times_out() {
    let (outcome, stub) = send_with_stall(SmtpStage::Rcpt, |timeouts| timeouts.command = SHORT_TIMEOUT).await;
    assert_eq!((outcome.kind(), reason_code(&outcome)), (OutcomeKind::NotAccepted, ReasonCode::TimedOutBefore));
    assert_eq!(stub.messages().len(), 1);
}

#[tokio::test]
async fn a_server_that_stalls_at_data_times_out() {
    let stub =
        SmtpStub::start(SmtpScript::default().with_extensions(&["8BITMIME"]).once(SmtpStage::Data, SmtpAction::Stall))
            .await;
    let mut config = smtp_config(&stub.url());
    config.timeouts.data = SHORT_TIMEOUT;
    let provider = SmtpProvider::new(&config).unwrap();
    let outcome = send(&provider, &outgoing_email(plain_email())).await;
    assert_eq!((outcome.kind(), reason_code(&outcome)), (OutcomeKind::NotAccepted, ReasonCode::TimedOutBefore));
    assert_eq!(stub.messages().len(), 0);
    assert_accepted(&send(&provider, &outgoing_email(plain_email())).await);
    assert_eq!(stub.connection_count(), 2);
}

/// The kernel's socket buffers fill up, so writing a block of the message times out.
#[tokio::test]
async fn a_server_that_stops_reading_after_354_times_out() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let server = tokio::spawn(async move {
        use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
        let (mut stream, _) = listener.accept().await.unwrap();
        stream.write_all(b"220 x\r\n").await.unwrap();
        for raw_reply in [&b"250 x\r\n"[..], b"250 x\r\n", b"250 x\r\n", b"354 x\r\n"] {
            assert!(stream.read(&mut [0; 4096]).await.unwrap() > 0);
            stream.write_all(raw_reply).await.unwrap();
        }
        std::future::pending::<()>().await;
    });
    let mut config = smtp_config(&format!("smtp://{address}"));
    config.timeouts.block = SHORT_TIMEOUT;
    let provider = SmtpProvider::new(&config).unwrap();
    let mut large_mail = plain_email();
    large_mail.text = "All work and no play.\n".repeat(400_000);
    let outcome = send(&provider, &outgoing_email(large_mail)).await;
    assert_eq!((outcome.kind(), reason_code(&outcome)), (OutcomeKind::NotAccepted, ReasonCode::TimedOutBefore));
    server.abort();
}

#[tokio::test]
async fn a_stall_after_the_final_dot_is_an_unknown_outcome() {
    let (outcome, stub) = send_with_stall(SmtpStage::Dot, |timeouts| timeouts.end_of_data = SHORT_TIMEOUT).await;
    assert_eq!((outcome.kind(), reason_code(&outcome)), (OutcomeKind::Unknown, ReasonCode::TimedOutAfter));
    assert_eq!(stub.messages().len(), 2);
}

#[tokio::test]
async fn any_4yz_is_deferred_in_every_phase_and_the_retry_succeeds() {
    for phase in [SmtpStage::Mail, SmtpStage::Rcpt, SmtpStage::Data, SmtpStage::Dot] {
        for extensions in [&["PIPELINING"][..], &["8BITMIME"]] {
            let script =
                SmtpScript::default().with_extensions(extensions).once(phase, reply_action("422 4.2.2 come back"));
            let stub = SmtpStub::start(script).await;
            let provider = smtp_provider(&stub);
            let outcome = send(&provider, &outgoing_email(plain_email())).await;
            assert_eq!(
                (outcome.kind(), reason_code(&outcome)),
                (OutcomeKind::NotAccepted, ReasonCode::TryLater),
                "{phase:?}"
            );
            assert_eq!(outcome.reason().detail.as_deref(), Some("422 4.2.2 come back"));
            let message_count_before = stub.messages().len();
            assert_accepted(&send(&provider, &outgoing_email(plain_email())).await);
            assert_eq!((stub.messages().len(), stub.connection_count()), (message_count_before + 1, 1), "{phase:?}");
        }
    }
}

#[tokio::test]
async fn a_rejected_login_throttles_the_credential_until_the_password_is_fixed() {
    let stub = SmtpStub::start(SmtpScript::default().with_login("shop", "right")).await;
    let provider_with_password = |password: &str| {
        let url = format!("smtp://shop@{}", stub.address());
        SmtpProvider::new(&SmtpConfig { password: Some(password.into()), ..smtp_config(&url) }).unwrap()
    };
    for outcome in [
        send(&provider_with_password("wrong"), &outgoing_email(plain_email())).await,
        send(&smtp_provider(&stub), &outgoing_email(plain_email())).await,
    ] {
        let Outcome::Throttled { scope: ThrottleScope::Credential, reason, .. } = outcome else {
            panic!("{outcome:?}");
        };
        assert_eq!(reason.code, ReasonCode::CredentialRefused);
    }
    assert_eq!(stub.messages().len(), 0);
    assert_accepted(&send(&provider_with_password("right"), &outgoing_email(plain_email())).await);
    assert_eq!(stub.messages()[0].login.as_deref(), Some("shop"));
}

/// Each transaction has one recipient, so each copy gets its own reply. All copies are the same message.
#[tokio::test]
async fn each_recipient_has_its_own_outcome() {
    let script = SmtpScript::default()
        .when_contains(SmtpStage::Rcpt, "bob@", reply_action("550 5.1.1 <bob@example.com> unknown"))
        .when_contains(SmtpStage::Rcpt, "cy@", reply_action("451 4.3.0 later"));
    let stub = SmtpStub::start(script).await;
    let provider = smtp_provider(&stub);
    let mut mail = plain_email();
    mail.cc = vec![crate::mailbox("bob@example.com"), crate::mailbox("cy@example.com")];
    let message_to = |address: &str| outgoing_with_key("one", mail.clone(), address);
    assert_accepted(&send(&provider, &message_to("ann@example.com")).await);
    let bob_outcome = send(&provider, &message_to("bob@example.com")).await;
    assert_eq!(
        (bob_outcome.kind(), reason_code(&bob_outcome)),
        (OutcomeKind::RecipientGone, ReasonCode::NoSuchRecipient)
    );
    assert_eq!(bob_outcome.reason().detail.as_deref(), Some("550 5.1.1 <…@example.com> unknown"));
    let cy_outcome = send(&provider, &message_to("cy@example.com")).await;
    assert_eq!((cy_outcome.kind(), reason_code(&cy_outcome)), (OutcomeKind::NotAccepted, ReasonCode::TryLater));
    assert_eq!(stub.messages().len(), 1);
    stub.set_script(SmtpScript::default());
    assert_accepted(&send(&provider, &message_to("cy@example.com")).await);
    let stored_messages = stub.messages();
    assert_eq!(
        stored_messages.iter().map(|message| message.to.join(",")).collect::<Vec<_>>(),
        ["ann@example.com", "cy@example.com"]
    );
    assert_eq!(stored_messages[0].bytes, stored_messages[1].bytes, "all copies of one email are identical");
    assert_eq!(stub.connection_count(), 1, "a rejected recipient does not close the connection");
}

#[tokio::test]
async fn a_250_reply_means_accepted_and_no_receipt_is_expected() {
    let stub = SmtpStub::start(SmtpScript::default()).await;
    let provider = smtp_provider(&stub);
    let outcome = send(&provider, &outgoing_email(plain_email())).await;
    let Outcome::Accepted { provider_ref, reason } = outcome else { panic!("{outcome:?}") };
    assert_eq!(provider_ref.as_deref(), Some("STUB1"));
    assert_eq!(reason.detail.as_deref(), Some("250 2.0.0 Ok: queued as STUB1"));
    assert!(!provider.sends_receipts());
    assert_eq!(provider.duplicate_protection(), DuplicateProtection::None);
}

/// For email, the Message-ID is what distinguishes one notification from another.
#[tokio::test]
async fn message_id_differs_between_intents_and_is_stable_across_retries() {
    let stub = SmtpStub::start(SmtpScript::default().nth(SmtpStage::Dot, 2, reply_action("451 4.3.0 later"))).await;
    let provider = smtp_provider(&stub);
    assert_accepted(&send(&provider, &outgoing_with_key("one", plain_email(), "ann@example.com")).await);
    send(&provider, &outgoing_with_key("two", plain_email(), "ann@example.com")).await;
    assert_accepted(&send(&provider, &outgoing_with_key("two", plain_email(), "ann@example.com")).await);
    let message_ids: Vec<_> = stub.messages().iter().map(|message| message.header("Message-ID").unwrap()).collect();
    assert_ne!(message_ids[0], message_ids[1]);
    assert_eq!(message_ids[1], message_ids[2]);
}

#[tokio::test]
async fn a_421_on_an_idle_connection_is_detected_before_reuse() {
    for closing_reply in ["421 4.4.2 idle too long", ""] {
        let stub = SmtpStub::start(SmtpScript::default()).await;
        let provider = smtp_provider(&stub);
        assert_accepted(&send(&provider, &outgoing_with_key("one", plain_email(), "ann@example.com")).await);
        stub.close_idle_with(closing_reply).await;
        assert_accepted(&send(&provider, &outgoing_with_key("two", plain_email(), "ann@example.com")).await);
        assert_eq!(
            (stub.messages().len(), stub.connection_count(), stub.command_count("MAIL")),
            (2, 2, 2),
            "the closed connection is detected before reuse"
        );
    }
}

/// The 421 arrives in the same packet as the preceding 250. It is already buffered, so polling the socket would not
/// find it.
#[tokio::test]
async fn a_421_buffered_with_the_previous_reply_is_detected() {
    let script = SmtpScript::default()
        .once(SmtpStage::Dot, SmtpAction::ReplyThenClose("250 2.0.0 Ok\n421 4.3.2 going down".to_owned()));
    let stub = SmtpStub::start(script).await;
    let provider = smtp_provider(&stub);
    assert_accepted(&send(&provider, &outgoing_with_key("one", plain_email(), "ann@example.com")).await);
    stub.wait_until_closed().await;
    assert_accepted(&send(&provider, &outgoing_with_key("two", plain_email(), "ann@example.com")).await);
    assert_eq!((stub.messages().len(), stub.connection_count()), (2, 2));
}

#[tokio::test]
async fn a_421_on_a_reused_connection_is_retried_once_on_a_new_one() {
    for phase in [SmtpStage::Mail, SmtpStage::Rcpt, SmtpStage::Data] {
        for action in [SmtpAction::ReplyThenClose("421 4.7.0 closing".to_owned()), SmtpAction::Disconnect] {
            let stub = SmtpStub::start(SmtpScript::default().nth(phase, 2, action)).await;
            let provider = smtp_provider(&stub);
            assert_accepted(&send(&provider, &outgoing_with_key("one", plain_email(), "ann@example.com")).await);
            assert_accepted(&send(&provider, &outgoing_with_key("two", plain_email(), "ann@example.com")).await);
            let stored_messages = stub.messages();
            assert_eq!((stored_messages.len(), stub.connection_count()), (2, 2), "{phase:?}");
            assert_eq!((stored_messages[0].connection_index, stored_messages[1].connection_index), (0, 1));
        }
    }
}

/// Reconnecting would not help when a fresh connection replies 421, so other deliveries briefly back off too.
#[tokio::test]
async fn a_421_on_a_fresh_connection_throttles_the_provider() {
    for phase in
        [SmtpStage::Greeting, SmtpStage::Ehlo, SmtpStage::Mail, SmtpStage::Rcpt, SmtpStage::Data, SmtpStage::Dot]
    {
        let stub =
            SmtpStub::start(SmtpScript::default().once(phase, SmtpAction::ReplyThenClose("421 4.3.2 busy".to_owned())))
                .await;
        let provider = smtp_provider(&stub);
        let outcome = send(&provider, &outgoing_email(plain_email())).await;
        assert!(matches!(outcome, Outcome::Throttled { scope: ThrottleScope::Provider, .. }), "{phase:?} {outcome:?}");
        assert_accepted(&send(&provider, &outgoing_email(plain_email())).await);
        assert_eq!(stub.connection_count(), 2, "{phase:?}");
    }
}

#[tokio::test]
async fn a_non_ascii_local_part_is_sent_only_if_the_server_supports_smtputf8() {
    let address = "josé@exämple.test";
    let mut utf8_mail = plain_email();
    utf8_mail.to = vec![crate::named_mailbox("José", address)];
    let utf8_stub = SmtpStub::start(SmtpScript::default()).await;
    assert_accepted(&send(&smtp_provider(&utf8_stub), &outgoing_with_key("one", utf8_mail.clone(), address)).await);
    let stored_message = &utf8_stub.messages()[0];
    assert_eq!(stored_message.to, [address]);
    assert!(
        stored_message.parameters.split(' ').any(|parameter| parameter == "SMTPUTF8"),
        "{}",
        stored_message.parameters
    );
    assert!(stored_message.header("To").unwrap().ends_with(&format!("<{address}>")));

    let ascii_stub = SmtpStub::start(SmtpScript::default().with_extensions(&["PIPELINING", "8BITMIME"])).await;
    let provider = smtp_provider(&ascii_stub);
    let outcome = send(&provider, &outgoing_with_key("one", utf8_mail.clone(), address)).await;
    assert_eq!((outcome.kind(), reason_code(&outcome)), (OutcomeKind::Refused, ReasonCode::NotSupported));
    assert_eq!(outcome.reason().detail.as_deref(), Some("the address needs SMTPUTF8"));
    // An email from an earlier release keeps the address in the `To` of every copy.
    utf8_mail.cc = vec![crate::mailbox("ann@example.com")];
    let mut copy = outgoing_with_key("one", utf8_mail, "ann@example.com");
    copy.omits_utf8_addresses = false;
    let outcome = send(&provider, &copy).await;
    assert_eq!(reason_code(&outcome), ReasonCode::NotSupported);
    assert_eq!((ascii_stub.command_count("MAIL"), ascii_stub.command_count("DATA")), (0, 0));

    let mut ascii_mail = plain_email();
    ascii_mail.to = vec![crate::mailbox("jose@exämple.test")];
    assert_accepted(&send(&provider, &outgoing_with_key("two", ascii_mail, "jose@exämple.test")).await);
    let stored_message = &ascii_stub.messages()[0];
    assert_eq!(stored_message.to, ["jose@xn--exmple-cua.test"]);
    assert_eq!(stored_message.header("To").unwrap(), "jose@xn--exmple-cua.test");
    assert!(!stored_message.parameters.contains("SMTPUTF8"));
}

#[tokio::test]
async fn no_message_is_submitted_after_the_lease_expires() {
    let stub = SmtpStub::start(SmtpScript::default()).await;
    let provider = smtp_provider(&stub);
    let call = expired_lease_call();
    let outcome = provider.send(&outgoing_email(plain_email()), &call).await;
    assert_eq!((outcome.kind(), reason_code(&outcome)), (OutcomeKind::NotAccepted, ReasonCode::LeaseLost));
    assert!(!call.is_committed());
    stub.wait_until_closed().await;
    assert_eq!((stub.messages().len(), stub.command_count("DATA")), (0, 1));
}

#[tokio::test]
async fn a_message_over_the_advertised_size_limit_is_refused_before_mail_from() {
    let stub = SmtpStub::start(SmtpScript::default().with_extensions(&["PIPELINING", "SIZE 2000"])).await;
    let provider = smtp_provider(&stub);
    let mut large_mail = plain_email();
    large_mail.text = "x\n".repeat(2_000);
    let outcome = send(&provider, &outgoing_email(large_mail)).await;
    assert_eq!((outcome.kind(), reason_code(&outcome)), (OutcomeKind::Refused, ReasonCode::TooLarge));
    assert_eq!(stub.command_count("MAIL"), 0);
    assert_accepted(&send(&provider, &outgoing_email(plain_email())).await);
    assert_eq!(stub.connection_count(), 1);
    let size_parameter = format!("SIZE={}", stub.messages()[0].bytes.len());
    assert!(stub.messages()[0].parameters.contains(&size_parameter));
}

#[tokio::test]
async fn an_invalid_reply_to_the_final_dot_is_an_unknown_outcome() {
    for invalid_reply in ["hello", "354 go on", "999 what", "250_ok"] {
        let stub = SmtpStub::start(SmtpScript::default().once(SmtpStage::Dot, reply_action(invalid_reply))).await;
        let provider = smtp_provider(&stub);
        let outcome = send(&provider, &outgoing_email(plain_email())).await;
        assert_eq!(
            (outcome.kind(), reason_code(&outcome)),
            (OutcomeKind::Unknown, ReasonCode::Unrecognised),
            "{invalid_reply}"
        );
        assert_accepted(&send(&provider, &outgoing_email(plain_email())).await);
    }
}
