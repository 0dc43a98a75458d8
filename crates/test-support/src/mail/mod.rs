//! Sample emails, provider calls and DKIM keys.

pub mod check;

use std::sync::Arc;
use std::time::Duration;

use belfry_core::message::{Address, EmailMessage, Mailbox, OutgoingMessage, RenderedContent};
use belfry_core::ports::provider::{CallContext, LeaseGate};
use belfry_domain::key::{KeyKind, derive_key};
use belfry_domain::{ChannelKind, DeliveryId, NotificationId, UnixMs};

/// 2023-11-14T22:13:20Z.
pub const ACCEPTED_AT: UnixMs = UnixMs(1_700_000_000_000);

pub fn mailbox(email: &str) -> Mailbox {
    Mailbox { name: None, email: Address(email.to_owned()) }
}

pub fn named_mailbox(name: &str, email: &str) -> Mailbox {
    Mailbox { name: Some(name.to_owned()), email: Address(email.to_owned()) }
}

/// Returns a plain-text email to ann@example.com.
pub fn plain_email() -> EmailMessage {
    EmailMessage {
        from: None,
        reply_to: Vec::new(),
        to: vec![named_mailbox("Ann", "ann@example.com")],
        cc: Vec::new(),
        subject: "Your order 42".to_owned(),
        text: "It is on its way.\n".to_owned(),
        html: None,
        headers: Vec::new(),
        attachments: Vec::new(),
        alternatives: Vec::new(),
        raw_headers: Vec::new(),
        original_headers: None,
    }
}

/// Builds the outgoing copy of `mail` for `address`, with ids derived from the idempotency key `key`.
pub fn outgoing_with_key(key: &str, mail: EmailMessage, address: &str) -> OutgoingMessage {
    let notification = NotificationId::from_idempotency_key("default", "live", "main", key);
    let delivery = DeliveryId::new(notification, "email", "to");
    OutgoingMessage {
        class: "receipt".into(),
        channel: ChannelKind::Email,
        tenant: "default".to_owned(),
        environment: "live".to_owned(),
        notification,
        delivery,
        send: 1,
        send_key: delivery.send_key(1),
        sealed_origin: None,
        is_required: false,
        omits_utf8_addresses: true,
        signing_keys: Vec::new(),
        message_key: derive_key(KeyKind::Message, &[notification.0.as_bytes(), &1_u32.to_be_bytes()]),
        date: ACCEPTED_AT,
        expires_at: ACCEPTED_AT.plus(Duration::from_secs(3600)),
        address: Address(address.to_owned()),
        message: RenderedContent::Email(Box::new(mail)),
        collapse_key: None,
        seen_token: None,
    }
}

pub fn outgoing_email(mail: EmailMessage) -> OutgoingMessage {
    outgoing_with_key("order-42/shipped", mail, "ann@example.com")
}

struct FixedLeaseGate(bool);

impl LeaseGate for FixedLeaseGate {
    fn allows_call(&self) -> bool {
        self.0
    }
}

/// Returns the context of a provider call whose lease is still valid.
pub fn leased_call() -> CallContext {
    CallContext::new(Arc::new(FixedLeaseGate(true)))
}

/// Returns the context of a provider call whose lease has expired.
pub fn expired_lease_call() -> CallContext {
    CallContext::new(Arc::new(FixedLeaseGate(false)))
}

/// Generates a key with `openssl`. Returns the private key as PEM and the public key as base64.
pub fn generate_key_pair(openssl_args: &[&str]) -> (String, String) {
    let run_openssl = |arguments: &[&str], input: &str| {
        use std::io::Write as _;
        let mut child = std::process::Command::new("openssl")
            .args(arguments)
            .stdin(std::process::Stdio::piped())
            .stdout(std::process::Stdio::piped())
            .stderr(std::process::Stdio::null())
            .spawn()
            .unwrap();
        child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        let output = child.wait_with_output().unwrap();
        assert!(output.status.success());
        String::from_utf8(output.stdout).unwrap()
    };
    let private_key_pem = run_openssl(openssl_args, "");
    let public_key = run_openssl(&["pkey", "-pubout"], &private_key_pem);
    let public_key: String = public_key.lines().filter(|line| !line.starts_with('-')).collect();
    (private_key_pem, public_key)
}
