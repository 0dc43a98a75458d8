//! A server that is down, restarts, does not answer or refuses the login.

use std::net::TcpListener;
use std::time::Duration;

use belfry_core::ports::StoreError;
use belfry_core::ports::history::HistoryStore;
use belfry_store_postgres::{PostgresHistory, PostgresOptions};
use belfry_test_support::postgres::PostgresServer;

use crate::fixture::{entry, id, load, open, options, put};

#[tokio::test]
async fn the_store_survives_outages_without_losing_acknowledged_writes() {
    // With these settings, the server confirms a commit long before writing it, unless the store overrides them.
    let settings = "synchronous_commit = off\nwal_writer_delay = 10s";
    let hba = "host all postgres 127.0.0.1/32 trust\nhost all belfry 127.0.0.1/32 scram-sha-256";
    let mut server = PostgresServer::start_with(settings, &[("pg_hba.conf", hba)]);
    server.sql(
        "SET synchronous_commit = on; CREATE USER belfry PASSWORD 'right password'; \
         ALTER DATABASE postgres OWNER TO belfry",
    );
    let url = format!("postgres://belfry:hunter2@127.0.0.1:{}/postgres", server.port());
    let error = open(&url).probe().await.unwrap_err().to_string();
    assert!(error.contains("28P01") && !error.contains("hunter2"), "{error}");

    server.stop();
    let store = PostgresHistory::new(&PostgresOptions { password: Some("right password".into()), ..options(&url) });
    let store = store.unwrap();
    assert!(matches!(store.get(&[id(1)]).await, Err(StoreError::Unavailable(_))));
    server.restart();
    put(&store, &[entry(1)]).await;

    // The restart breaks the pooled connection, but the next call must still succeed.
    server.restart();
    assert_eq!(load(&store, 1).await, Some(entry(1)));
    server.stop();
    let error = store.upsert(&[entry(2)]).await.unwrap_err();
    assert!(matches!(&error, StoreError::Unavailable(message) if !message.to_string().contains("password")), "{error}");
}

#[tokio::test]
async fn a_server_that_never_answers_is_unavailable() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("postgres://belfry@{}/belfry", listener.local_addr().unwrap());
    let store = PostgresHistory::new(&PostgresOptions { timeout: Duration::from_millis(50), ..options(&url) }).unwrap();
    assert!(matches!(store.probe().await, Err(StoreError::Unavailable(_))));
}

#[tokio::test]
async fn a_read_only_host_is_reported_and_skipped_if_the_url_has_another() {
    let standby = PostgresServer::start();
    put(&open(&standby.url()), &[entry(1)]).await;
    standby.sql("ALTER DATABASE postgres SET default_transaction_read_only = on");
    let store = open(&standby.url());
    assert!(store.probe_writes().await.unwrap_err().to_string().contains("Postgres is read-only"));
    assert_eq!(load(&store, 1).await, Some(entry(1)));

    let primary = PostgresServer::start();
    let url = format!("postgres://postgres@127.0.0.1:{},127.0.0.1:{}/postgres", standby.port(), primary.port());
    assert_eq!(open(&url).probe_writes().await, Ok(()));
    assert_eq!(primary.sql("SELECT to_regclass('belfry_space_probe') IS NULL"), "t");
    assert!(open(&format!("{url}?target_session_attrs=any")).probe_writes().await.is_err());

    standby.sql("BEGIN READ WRITE; ALTER DATABASE postgres RESET ALL; COMMIT");
    // The pooled session is still read-only, until a probe finds and closes it.
    assert!(store.probe_writes().await.is_err());
    assert_eq!(store.probe_writes().await, Ok(()));
}
