//! The tables are private whatever the database's default privileges are.

use belfry_core::ports::history::HistoryStore;
use belfry_test_support::postgres::PostgresServer;

use crate::fixture::{entry, load, open, put};

/// Covers views and sequences too, so that a migration cannot add one that stays public.
const READABLE_BY_ANON: &str = "
    SELECT relname FROM pg_class
    WHERE relnamespace = 'public'::regnamespace AND has_table_privilege('anon', oid, 'SELECT, INSERT, TRUNCATE')";

#[tokio::test]
async fn new_and_existing_tables_are_private_and_other_tables_are_untouched() {
    let server = PostgresServer::start();
    server.sql(
        r#"CREATE ROLE anon; CREATE ROLE "Web API"; CREATE USER belfry; GRANT ALL ON SCHEMA public TO belfry;
           SET ROLE belfry;
           ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON TABLES TO anon, "Web API";
           ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON SEQUENCES TO anon;
           CREATE TABLE belfry_outbox (id bigint)"#,
    );
    let url = server.url().replace("postgres@", "belfry@");
    let store = open(&url);
    put(&store, &[entry(1)]).await;
    assert_eq!(server.sql(READABLE_BY_ANON), "belfry_outbox");

    server.sql("GRANT ALL ON ALL TABLES IN SCHEMA public TO anon, PUBLIC");
    let grants = store.grants().await.unwrap();
    assert!(grants.iter().any(|grant| grant.table == "belfry_contents_20003" && grant.role == "PUBLIC"), "{grants:?}");
    open(&url).probe().await.unwrap();
    assert_eq!(server.sql(READABLE_BY_ANON), "belfry_outbox");
    assert!(store.grants().await.unwrap().is_empty());
    assert_eq!(load(&store, 1).await, Some(entry(1)));
}
