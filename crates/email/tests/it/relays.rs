//! The ways in which ordinary relays are set up: their logins, certificates, kinds of TLS and EHLO checks.

use std::process::Command;
use std::time::Duration;

use belfry_core::text::duration::ConfigDuration;
use belfry_domain::Outcome;
use belfry_domain::outcome::OutcomeKind;
use belfry_email::smtp::SmtpProvider;
use belfry_email::smtp::config::{AuthMechanism, SmtpConfig};
use belfry_provider_kit::kind::ProviderKind as _;
use belfry_test_support::mail_server::{MailServer, PASSWORD};
use belfry_test_support::smtp_stub::{SmtpScript, SmtpStub, StubTls};

use crate::{outgoing_email, plain_email, send, smtp_config};

async fn send_with(config: &SmtpConfig) -> Outcome {
    send(&SmtpProvider::new(config).unwrap(), &outgoing_email(plain_email())).await
}

async fn assert_accepted(config: &SmtpConfig) {
    let outcome = send_with(config).await;
    assert_eq!(outcome.kind(), OutcomeKind::Accepted, "{outcome:?}");
}

async fn assert_waits(config: &SmtpConfig, advice: &str) {
    let outcome = send_with(config).await;
    assert!(matches!(outcome.kind(), OutcomeKind::NotAccepted | OutcomeKind::Throttled), "{outcome:?}");
    assert!(outcome.reason().detail.as_ref().is_some_and(|detail| detail.contains(advice)), "{outcome:?}");
}

/// Postfix with a certificate that has OpenSSL's defaults.
struct TlsRelay {
    server: MailServer,
    folder: tempfile::TempDir,
}

impl TlsRelay {
    fn start(settings: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let arguments = "req -x509 -newkey rsa:2048 -nodes -subj /CN=relay -addext subjectAltName=IP:127.0.0.1 \
                         -keyout key.pem -out cert.pem";
        let output = Command::new("openssl").args(arguments.split(' ')).current_dir(&folder).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let path = folder.path().display();
        let tls_settings =
            format!("smtpd_tls_security_level = may\nsmtpd_tls_chain_files = {path}/key.pem, {path}/cert.pem");
        Self { server: MailServer::start_with(&format!("{tls_settings}\n{settings}\n")), folder }
    }

    /// Returns a configuration that trusts the certificate, with `url_start` before the host.
    fn config(&self, url_start: &str) -> SmtpConfig {
        let url = self.server.url().replace("smtp://", url_start);
        SmtpConfig { ca_file: Some(self.folder.path().join("cert.pem")), ..smtp_config(&url) }
    }
}

#[tokio::test]
async fn slow_postfix_that_offers_only_login_after_starttls_with_a_self_signed_certificate() {
    let relay = TlsRelay::start(
        "smtpd_sasl_auth_enable = yes\nsmtpd_tls_auth_only = yes\nsmtpd_sasl_mechanism_filter = login\n\
         smtpd_sender_restrictions = permit_sasl_authenticated, reject",
    );
    let config = SmtpConfig { password: Some(PASSWORD.into()), ..relay.config("smtp://shop@") };
    assert_accepted(&config).await;
    assert_waits(&SmtpConfig { auth: AuthMechanism::Plain, ..config.clone() }, "no login was tried").await;
    assert_waits(&SmtpConfig { ca_file: None, ..config }, "the certificate is not trusted").await;
    assert_waits(&relay.config("smtps://"), "use smtp:// in url").await;
}

#[tokio::test]
async fn optional_starttls_is_not_used_on_loopback() {
    let stub = SmtpStub::start(SmtpScript::default().with_starttls(&StubTls::new())).await;
    assert_accepted(&smtp_config(&stub.url())).await;
}

#[tokio::test]
async fn slow_postfix_that_requires_starttls_on_loopback() {
    let relay = TlsRelay::start("smtpd_tls_security_level = encrypt");
    assert_accepted(&relay.config("smtp://")).await;
    let config = smtp_config(&relay.server.url());
    assert_waits(&config, "the certificate is not trusted").await;
    assert!(SmtpProvider::new(&config).unwrap().check().await.is_err());
    assert_waits(&SmtpConfig { plaintext: true, ..config }, "remove plaintext").await;
}

#[tokio::test]
async fn slow_postfix_that_expects_tls_from_the_start() {
    let relay = TlsRelay::start("smtpd_tls_wrappermode = yes");
    assert_accepted(&relay.config("smtps://")).await;
    let mut config = relay.config("smtp://");
    config.timeouts.greeting = ConfigDuration(Duration::from_millis(200));
    assert_waits(&config, "no greeting; if this port expects TLS from the start, use smtps://").await;
}

#[tokio::test]
async fn slow_postfix_that_wants_a_domain_name_in_ehlo() {
    let server = MailServer::start_with(
        "smtpd_delay_reject = no\nsmtpd_helo_restrictions = check_helo_access \
         regexp:{{!/^[a-z0-9-]+[.]/ 421 4.7.0 name required}}\n",
    );
    let config = smtp_config(&server.url());
    assert_accepted(&config).await;
    assert_waits(&SmtpConfig { helo: Some("[127.0.0.1]".into()), ..config }, "421 4.7.0").await;
}

#[tokio::test]
async fn slow_postfix_without_tls_beyond_loopback_needs_plaintext() {
    let server = MailServer::start();
    // 0.0.0.0 reaches the same local listener, but is not a loopback address.
    let config = smtp_config(&server.url().replace("127.0.0.1", "0.0.0.0"));
    assert_waits(&config, "plaintext = true").await;
    assert_accepted(&SmtpConfig { plaintext: true, ..config }).await;
}

#[test]
fn plaintext_is_refused_with_a_login_or_with_tls_settings() {
    let tls = StubTls::new();
    for config in [
        SmtpConfig { password: Some("secret".into()), ..smtp_config("smtp://shop@127.0.0.1") },
        SmtpConfig { ca_file: Some(tls.ca_file.clone()), ..smtp_config("smtp://127.0.0.1") },
        smtp_config("smtps://127.0.0.1"),
    ] {
        let config = SmtpConfig { plaintext: true, ..config };
        assert_eq!(Vec::from_iter(config.validate().iter().map(|error| error.key)), ["plaintext"]);
        assert_eq!(SmtpProvider::new(&config).unwrap_err().key, "plaintext");
    }
}

#[test]
fn a_scheme_that_does_not_fit_its_port_gets_a_warning() {
    let urls = ["smtp://127.0.0.1:465", "smtps://127.0.0.1:587", "smtp://127.0.0.1", "smtps://127.0.0.1"];
    assert_eq!(urls.map(|url| smtp_config(url).warnings().len()), [1, 1, 0, 0]);
}

#[tokio::test]
async fn a_certificate_in_ca_file_needs_the_right_key_name_and_dates() {
    let valid = StubTls::marked_as_ca("127.0.0.1", 2000..4000);
    let other_key = StubTls::marked_as_ca("127.0.0.1", 2000..4000);
    let other_name = StubTls::marked_as_ca("relay.example", 2000..4000);
    let expired = StubTls::marked_as_ca("127.0.0.1", 2000..2001);
    let future = StubTls::marked_as_ca("127.0.0.1", 3999..4000);
    for (presented, trusted, problem) in [
        (&valid, &valid, None),
        (&other_key, &valid, Some("is not trusted")),
        (&other_name, &other_name, Some("does not list the host")),
        (&expired, &expired, Some("has expired")),
        (&future, &future, Some("is not valid yet")),
    ] {
        let stub = SmtpStub::start(SmtpScript::default().with_starttls(presented)).await;
        let config = SmtpConfig { ca_file: Some(trusted.ca_file.clone()), ..smtp_config(&stub.url()) };
        match problem {
            Some(problem) => assert_waits(&config, problem).await,
            None => assert_accepted(&config).await,
        }
    }
}
