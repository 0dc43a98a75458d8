//! Tests that each `sslmode` behaves as in libpq.

use belfry_core::ports::history::HistoryStore;
use belfry_store_postgres::{PostgresHistory, PostgresOptions};
use belfry_test_support::postgres::PostgresServer;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};

use crate::fixture::options;

const PG_HBA: &str = "
host      all postgres   127.0.0.1/32 trust
hostssl   all tls_only   127.0.0.1/32 trust
hostnossl all plain_only 127.0.0.1/32 trust
";

/// Returns a new CA's certificate, and a certificate and key for `db.test` that it has signed, all as PEM.
fn generate_certificates() -> [String; 3] {
    let (ca_key, server_key) = (KeyPair::generate().unwrap(), KeyPair::generate().unwrap());
    let mut ca = CertificateParams::new(Vec::new()).unwrap();
    ca.distinguished_name.push(DnType::CommonName, "Test CA");
    ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let ca_pem = ca.self_signed(&ca_key).unwrap().pem();
    let server = CertificateParams::new(vec!["db.test".to_owned()]).unwrap();
    [ca_pem, server.signed_by(&server_key, &Issuer::new(ca, ca_key)).unwrap().pem(), server_key.serialize_pem()]
}

#[tokio::test]
async fn each_sslmode_behaves_as_in_libpq() {
    let ([ca, certificate, key], [other_ca, ..]) = (generate_certificates(), generate_certificates());
    let files = [("server.crt", certificate.as_str()), ("server.key", key.as_str()), ("pg_hba.conf", PG_HBA)];
    let mut server = PostgresServer::start_with("ssl = on", &files);
    server.sql("CREATE USER tls_only SUPERUSER; CREATE USER plain_only SUPERUSER");
    let port = server.port();
    // With `hostaddr`, the host name is only compared with the certificate.
    let connect = async |login: &str, mode: &str, ca_pem: Option<&String>| {
        let url = format!("postgres://{login}:{port}/postgres?hostaddr=127.0.0.1{mode}");
        let store = PostgresHistory::new(&PostgresOptions { ca_pem: ca_pem.cloned(), ..options(&url) }).unwrap();
        store.probe().await.map(drop).map_err(|error| error.to_string())
    };
    for (login, mode, ca_pem, expected_error) in [
        ("plain_only@db.test", "&sslmode=disable", None, None),
        ("tls_only@db.test", "&sslmode=disable", None, Some("28000")),
        ("plain_only@db.test", "&sslmode=allow", None, None),
        ("tls_only@db.test", "&sslmode=allow", None, None),
        ("plain_only@db.test", "&sslmode=prefer", None, None),
        ("tls_only@db.test", "", None, None),
        ("plain_only@db.test", "&sslmode=require", None, Some("28000")),
        ("tls_only@other.test", "&sslmode=require", None, None),
        ("tls_only@db.test", "&sslmode=require", Some(&other_ca), Some("certificate")),
        ("tls_only@other.test", "&sslmode=verify-ca", Some(&ca), None),
        ("tls_only@db.test", "&sslmode=verify-ca", Some(&other_ca), Some("certificate")),
        ("tls_only@db.test", "&sslmode=verify-full", Some(&ca), None),
        ("tls_only@other.test", "&sslmode=verify-full", Some(&ca), Some("certificate")),
        ("tls_only@db.test", "&sslmode=verify-full", None, Some("certificate")),
        ("tls_only@other.test", "", Some(&ca), Some("certificate")),
    ] {
        match (connect(login, mode, ca_pem).await, expected_error) {
            (Ok(()), None) => {}
            (Err(error), Some(expected)) if error.contains(expected) => {}
            (result, _) => panic!("{login} {mode}: {result:?}"),
        }
    }

    server.sql("ALTER SYSTEM SET ssl = off");
    server.restart();
    assert_eq!(connect("postgres@db.test", "&sslmode=prefer", None).await, Ok(()));
    let error = connect("postgres@db.test", "&sslmode=require", None).await.unwrap_err();
    assert!(error.contains("does not support TLS"), "{error}");
}
