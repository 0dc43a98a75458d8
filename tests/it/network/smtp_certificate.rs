//! The SMTP port's certificate is renewed without a reload, and an overdue one is reported.

use std::time::Duration;

use belfry::config::{Config, ConfigSources};
use belfry_domain::UnixMs;
use belfry_test_support::programs::{python, stdout_of};
use belfry_test_support::wait::wait_until;
use rcgen::{CertificateParams, KeyPair, date_time_ymd};
use tokio::runtime::Runtime;

use super::{assert_line, doctor};
use crate::integrations::SMTP_CONFIG;
use crate::server::LiveServer;

const PRINT_CERTIFICATE: &str = "
import smtplib, ssl, sys
with smtplib.SMTP('127.0.0.1', int(sys.argv[1])) as client:
    client.starttls()
    print(ssl.DER_cert_to_PEM_cert(client.sock.getpeercert(True)))";

/// Returns a certificate and key that are valid in January 2020, from the first day to `last_day`.
fn certificate_until(last_day: u8) -> (String, String) {
    let mut params = CertificateParams::new(["localhost".to_owned()]).unwrap();
    params.not_before = date_time_ymd(2020, 1, 1);
    params.not_after = date_time_ymd(2020, 1, last_day);
    let key = KeyPair::generate().unwrap();
    (params.self_signed(&key).unwrap().pem(), key.serialize_pem())
}

#[test]
fn slow_the_port_serves_a_renewed_certificate_once_its_key_has_arrived_too() {
    let (old_certificate, old_key) = certificate_until(30);
    let (new_certificate, new_key) = certificate_until(31);
    let config = format!("{SMTP_CONFIG}certificate_file = '{{dir}}/cert'\nkey_file = '{{dir}}/key'");
    let server = LiveServer::start(Runtime::new().unwrap(), &config, &[("cert", &old_certificate), ("key", &old_key)]);
    let serves = |certificate: &str| {
        stdout_of(python(PRINT_CERTIFICATE).arg(server.smtp_address().port().to_string())).trim() == certificate.trim()
    };
    std::fs::write(server.dir.path().join("cert"), &new_certificate).unwrap();
    assert!(serves(&old_certificate));
    std::fs::write(server.dir.path().join("key"), &new_key).unwrap();
    wait_until("the new certificate is served", Duration::from_secs(60), || serves(&new_certificate).then_some(()));
}

#[test]
fn an_unusable_renewal_and_an_overdue_one_are_reported() {
    const JANUARY_1: UnixMs = UnixMs(1_577_836_800_000);
    let dir = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| std::fs::write(dir.path().join(name), text).unwrap();
    let (certificate, key) = certificate_until(7);
    write("cert", &certificate);
    write("key", &key);
    let path = dir.path().display();
    write("belfry.toml", &format!("{SMTP_CONFIG}certificate_file = '{path}/cert'\nkey_file = '{path}/key'"));
    let sources = ConfigSources { file: Some(dir.path().join("belfry.toml")), ..ConfigSources::default() };
    let smtp = Config::load(&sources).unwrap().integrations.smtp;

    // A certificate for six days is normally renewed after four.
    let warning_after = |hours: u64| smtp.certificate_warning(JANUARY_1.plus(Duration::from_secs(hours * 3_600)));
    assert_eq!(warning_after(5 * 24 - 1), None);
    assert!(warning_after(5 * 24).unwrap().message.starts_with("expires at 2020-01-07"));
    assert_line(&doctor(dir.path(), &[]), "integrations.smtp.certificate_file finding", "expired at 2020-01-07");

    assert!(smtp.with_renewed_certificate().unwrap().is_none());
    write("cert", &certificate_until(8).0);
    let message = smtp.with_renewed_certificate().unwrap_err().message;
    assert!(message.ends_with("the previous certificate stays: does not match the first certificate"), "{message}");
}
