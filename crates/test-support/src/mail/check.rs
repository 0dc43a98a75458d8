//! Checks emails with Python's strict `email` package.

use std::path::Path;
use std::process::Command;

use belfry_core::message::{EmailMessage, Mailbox};
use belfry_domain::Key;
use serde_json::{Value, json};

/// Returns the Python interpreter: `BELFRY_TEST_PYTHON`, which has the test packages (dkimpy), or else `python3`.
pub fn python() -> String {
    std::env::var("BELFRY_TEST_PYTHON").unwrap_or_else(|_| "python3".to_owned())
}

/// Returns the values that Python's parser should find in `mail`. `key` is the local part of its `Message-ID`.
pub fn expected_fields(name: &str, key: Key, mail: &EmailMessage) -> Value {
    let mailboxes_json = |mailboxes: &[Mailbox]| -> Value {
        mailboxes.iter().map(|mailbox| json!([mailbox.name.clone().unwrap_or_default(), mailbox.email.0])).collect()
    };
    let from = match &mail.from {
        Some(from) => mailboxes_json(std::slice::from_ref(from)),
        None => json!([["Shop", "shop@example.com"]]),
    };
    let domain = from[0][1].as_str().unwrap().rsplit('@').next().unwrap().to_owned();
    let mailboxes = mail.to.iter().chain(&mail.cc).chain(&mail.reply_to).chain(&mail.from);
    json!({
        "name": name,
        "message_id": format!("<{key}@{domain}>"),
        "date": super::ACCEPTED_AT.0 / 1000,
        "subject": mail.subject,
        "From": from,
        "To": mailboxes_json(&mail.to),
        "Cc": mailboxes_json(&mail.cc),
        "Reply-To": mailboxes_json(&mail.reply_to),
        "text": mail.text,
        "html": mail.html,
        "headers": mail.headers,
        "attachments": mail.attachments.iter().map(|attachment| json!({
            "filename": attachment.filename,
            "content_type": attachment.content_type,
            "base64": attachment.base64,
            "cid": attachment.cid,
        })).collect::<Vec<_>>(),
        "utf8": mailboxes.into_iter().any(|mailbox| !mailbox.email.0.is_ascii()),
    })
}

/// Runs the checker script over `folder`. On a mismatch, panics with the script's output.
pub fn check_emails(folder: &Path, expectations: &[Value], arguments: &[&str]) {
    std::fs::write(folder.join("expected.json"), serde_json::to_vec(expectations).unwrap()).unwrap();
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/mail/check_mail.py");
    let output = Command::new(python()).arg(script).arg(folder).args(arguments).output().unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stdout}{stderr}");
    assert!(stdout.ends_with(&format!("{} mails, 0 differences\n", expectations.len())), "{stdout}");
}
