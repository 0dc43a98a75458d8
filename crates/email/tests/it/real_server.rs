//! Sends through Postfix and Dovecot, or Exim, and checks what reaches the mailbox.

use std::sync::Arc;

use belfry_core::message::{EmailMessage, OutgoingMessage};
use belfry_domain::outcome::OutcomeKind;
use belfry_domain::{Outcome, ReasonCode};
use belfry_email::smtp::SmtpProvider;
use belfry_email::smtp::config::SmtpConfig;
use belfry_test_support::exim::Exim;
use belfry_test_support::mail::check::{check_emails, expected_fields};
use belfry_test_support::mail_server::{MailServer, PASSWORD};
use belfry_test_support::size::sized;
use belfry_test_support::smtp_stub::TIMEOUT;
use belfry_test_support::wait::wait_until;
use futures::StreamExt as _;

use crate::building::{generate_dkim_config, sample_mails};
use crate::{corpus, mailbox, outgoing_with_key, plain_email, reason_code, send, smtp_config};

/// Sends all messages over four connections and asserts that each is accepted.
async fn assert_all_accepted(provider: &Arc<SmtpProvider>, messages: Vec<OutgoingMessage>) {
    let outcomes: Vec<Outcome> = futures::stream::iter(messages)
        .map(|message| async move { send(provider, &message).await })
        .buffer_unordered(4)
        .collect()
        .await;
    for outcome in outcomes {
        assert_eq!(outcome.kind(), OutcomeKind::Accepted, "{outcome:?}");
    }
}

#[tokio::test]
async fn slow_the_corpus_round_trips_through_postfix_and_dovecot() {
    let server = MailServer::start();
    let folder = tempfile::tempdir().unwrap();
    let (dkim, dns_records) = generate_dkim_config();
    let config = SmtpConfig { connections: 4, dkim: Some(dkim), ..smtp_config(&server.url()) };
    let provider = Arc::new(SmtpProvider::new(&config).unwrap());
    // `building` checks every subject without a server.
    let subjects = corpus::subjects().into_iter().enumerate().step_by(sized(11, 1));
    let subjects = subjects.map(|(index, subject)| (format!("s{index}"), EmailMessage { subject, ..plain_email() }));
    let structure_mails = sample_mails().into_iter().map(|(name, mail)| (name.to_owned(), mail));
    let mut expectations = Vec::new();
    let mut messages = Vec::new();
    for (name, mail) in structure_mails.chain(subjects) {
        let message = outgoing_with_key(&name, mail.clone(), "ann@example.com");
        expectations.push(expected_fields(&name, message.message_key, &mail));
        messages.push(message);
    }
    assert_all_accepted(&provider, messages).await;
    std::fs::write(folder.path().join("dkim.json"), dns_records.to_string()).unwrap();
    let imap_address = server.imap_address();
    let arguments = ["--imap", imap_address.as_str(), "ann@example.com", PASSWORD, "--dkim"];
    check_emails(folder.path(), &expectations, &arguments);
}

#[tokio::test]
async fn slow_a_utf8_address_is_delivered_through_postfix() {
    let server = MailServer::start();
    let provider = SmtpProvider::new(&smtp_config(&server.url())).unwrap();
    let address = "josé@utf8.test";
    let mail = EmailMessage { to: vec![mailbox(address)], ..plain_email() };
    let outcome = send(&provider, &outgoing_with_key("utf8", mail, address)).await;
    assert_eq!(outcome.kind(), OutcomeKind::Accepted, "{outcome:?} {}", server.logs());
    let delivered_emails = server.wait_for_maildir_emails(1);
    let text = String::from_utf8(delivered_emails[0].clone()).unwrap();
    assert!(text.contains(&format!("\nTo: {address}\n")), "{text}");
}

#[tokio::test]
async fn a_real_server_returns_its_queue_id_and_rejects_an_unknown_mailbox() {
    let server = MailServer::start();
    let provider = SmtpProvider::new(&smtp_config(&server.url())).unwrap();
    provider.check().await.unwrap();
    let outcome = send(&provider, &outgoing_with_key("gone", plain_email(), "nobody@example.com")).await;
    assert_eq!(
        (outcome.kind(), reason_code(&outcome)),
        (OutcomeKind::RecipientGone, ReasonCode::NoSuchRecipient),
        "{outcome:?}"
    );
    assert!(!outcome.reason().detail.as_deref().unwrap().contains("nobody"));
    let Outcome::Accepted { provider_ref: Some(queue_id), .. } =
        send(&provider, &outgoing_with_key("one", plain_email(), "ann@example.com")).await
    else {
        panic!("no queue id");
    };
    assert!(server.logs().contains(&format!("{queue_id}: ")), "{queue_id}");
}

#[tokio::test]
async fn slow_exim_holds_no_email_back_unless_a_connection_may_carry_more_than_ten() {
    for (messages, delivered_count) in [(None, 25), (Some(500), 10)] {
        let exim = Exim::start();
        let mut config = smtp_config(&exim.url());
        config.reuse.messages = messages;
        let provider = SmtpProvider::new(&config).unwrap();
        for index in 0..25 {
            let outcome =
                send(&provider, &outgoing_with_key(&format!("n{index}"), plain_email(), "ann@example.com")).await;
            assert_eq!(outcome.kind(), OutcomeKind::Accepted, "{outcome:?} {}", exim.log());
        }
        wait_until("Exim has delivered or held each email", TIMEOUT, || {
            (exim.delivered_count() + exim.log().matches("no immediate delivery").count() == 25).then_some(())
        });
        assert_eq!(exim.delivered_count(), delivered_count, "{}", exim.log());
    }
}
