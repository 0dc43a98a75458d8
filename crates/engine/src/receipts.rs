//! Applies providers' receipts without ever reverting a delivery to an earlier state. A receipt that arrives before its
//! own call is recorded is queued and retried.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::provider::Receipt;
use belfry_core::worker::WorkerContext;
use belfry_domain::DeliveryEvent;
use tokio::sync::{Mutex, mpsc};

use crate::settle::{ApplyEventError, SharedState};

/// Maximum number of receipts queued for retry. Beyond it the oldest is dropped, and its delivery ends when its receipt
/// window closes.
const MAX_PENDING_RECEIPTS: usize = 10_000;
const RETRY_DELAY: Duration = Duration::from_millis(250);

pub(super) async fn run(engine: SharedState, receiver: Arc<Mutex<mpsc::Receiver<Receipt>>>, context: WorkerContext) {
    let mut receiver = receiver.lock().await;
    let mut pending_receipts: VecDeque<Receipt> = VecDeque::new();
    loop {
        let received = tokio::select! {
            biased;
            received = context.idle(receiver.recv()) => received,
            () = engine.sleep(RETRY_DELAY), if !pending_receipts.is_empty() => {
                for _ in 0..pending_receipts.len() {
                    if let Some(receipt) = pending_receipts.pop_front() {
                        apply_receipt(&engine, receipt, &mut pending_receipts).await;
                        context.report_progress();
                    }
                }
                continue;
            }
        };
        // All senders were dropped, so no provider can send another receipt.
        let Some(receipt) = received else { return };
        apply_receipt(&engine, receipt, &mut pending_receipts).await;
    }
}

async fn apply_receipt(engine: &SharedState, receipt: Receipt, pending_receipts: &mut VecDeque<Receipt>) {
    let event = DeliveryEvent::Receipt(receipt.kind);
    match engine.apply_with_retry(receipt.delivery, event, |delivery| engine.class_of(delivery), None).await {
        Ok(()) => {}
        Err(failure) => {
            if let ApplyEventError::StoreUnavailable(error) = failure {
                engine.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "apply", error });
            }
            if pending_receipts.len() == MAX_PENDING_RECEIPTS {
                pending_receipts.pop_front();
                let effect = "a receipt was dropped, because too many are waiting to be stored";
                engine.deps.telemetry.record(&TelemetryEvent::LimitReached { effect });
            }
            pending_receipts.push_back(receipt);
        }
    }
}
