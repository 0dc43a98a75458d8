//! Receipts for records that have moved from SQLite to Postgres.

use std::time::Duration;

use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::wait::wait_until;

use super::{
    ReceiptFixture, ReceiptRequest, SIGNED_RECEIPTS_CONFIG, SIGNING_KEY, base_config, email_request, list_suppressions,
    new_runtime,
};

const TIMEOUT: Duration = Duration::from_secs(90);

#[test]
fn slow_receipts_and_receipt_window_expiry_apply_to_records_moved_to_history() {
    let mut postgres = PostgresServer::start();
    let store_config = format!(
        "store.sqlite.path = '{{dir}}/belfry.db'\nhistory.url = '{}'\nhistory.move_after = '0s'\n",
        postgres.url()
    );
    let mut fixture =
        ReceiptFixture::with_store(new_runtime(), Some(&store_config), SIGNED_RECEIPTS_CONFIG, SIGNING_KEY);
    let wait_for_moves = |count: u32| {
        wait_until("the record has moved", TIMEOUT, || {
            let metrics = fixture.server.metrics();
            let total = metrics.lines().find_map(|line| line.strip_prefix("belfry_history_moved_records_total "))?;
            (total.parse::<u32>().unwrap() >= count).then_some(())
        });
    };
    let (id, email) = fixture.submit_until_accepted(&email_request("receipt", "ann@example.com"));
    wait_for_moves(1);

    postgres.stop();
    let delivered_receipt = || ReceiptRequest::event(&email, "delivered");
    assert_eq!(fixture.post(&delivered_receipt()), 503, "the provider must retry");
    postgres.restart();
    wait_until("the outage has ended", TIMEOUT, || (fixture.post(&delivered_receipt()) == 200).then_some(()));
    wait_for_moves(2);
    fixture.expect_final_state(&id, "delivered");
    let bounce_receipt = ReceiptRequest::event(&email, "bounced");
    wait_until("the bounce is accepted", TIMEOUT, || (fixture.post(&bounce_receipt) == 200).then_some(()));
    fixture.expect_final_state(&id, "bounced");
    assert_eq!(list_suppressions(&fixture.server), ["a…@example.com hard_bounce"]);

    let short_window_config =
        format!("[providers.main.receipts]\n{SIGNED_RECEIPTS_CONFIG}[classes.receipt]\nreceipt_window = '1s'\n");
    fixture.server.restart(&base_config(&fixture.stub.url(), &short_window_config));
    fixture.submit_until_accepted(&email_request("receipt", "bob@example.com"));
    wait_until("both records have ended and moved", TIMEOUT, || {
        (postgres.sql("SELECT count(*) FROM belfry_records WHERE receipt_due_at IS NULL") == "2").then_some(())
    });
}
