//! Polls bounce mailboxes, each at its own interval, so that an unavailable one does not block the others.

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::platform::Platform;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::mail_receipts::{BounceMailbox, MailboxError, ReceiptEvent, ReceiptOutcome};
use belfry_core::ports::provider::Provider;
use belfry_core::worker::WorkerContext;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};

use super::ReceiptService;
use crate::background::sleep;

/// Maximum delay before polling a mailbox that a configuration reload added.
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(5);

pub async fn run(receipts: Arc<ReceiptService>, context: WorkerContext) {
    let Platform { policy, clock, .. } = &*receipts.platform;
    let mut polls = FuturesUnordered::new();
    // Per provider: whether a poll or the pause after it is in progress, and the result of the last poll (`None` before
    // the first, `Some(None)` after a success).
    let mut poll_states: BTreeMap<String, (bool, Option<Option<MailboxError>>)> = BTreeMap::new();
    loop {
        for (name, provider) in
            policy().providers.iter().filter(|(_, provider_config)| bounce_mailbox(&*provider_config.adapter).is_some())
        {
            let (is_polling, last_result) = poll_states.entry(name.clone()).or_default();
            if !std::mem::replace(is_polling, true) {
                polls.push(poll_and_sleep(&receipts, (name.clone(), provider.adapter.clone()), *last_result, &**clock));
            }
        }
        tokio::select! {
            Some((name, result)) = polls.next() => drop(poll_states.insert(name, (false, result))),
            () = context.sleep(DISCOVERY_INTERVAL) => {}
        }
    }
}

fn bounce_mailbox(provider: &dyn Provider) -> Option<&dyn BounceMailbox> {
    provider.mail_receipts()?.mailbox()
}

async fn poll_and_sleep(
    receipts: &ReceiptService,
    (provider_name, provider): (String, Arc<dyn Provider>),
    last_result: Option<Option<MailboxError>>,
    clock: &dyn Clock,
) -> (String, Option<Option<MailboxError>>) {
    let Some(mailbox) = bounce_mailbox(&*provider) else { return (provider_name, last_result) };
    let result = AssertUnwindSafe(poll_mailbox(receipts, &provider_name, mailbox)).catch_unwind().await;
    let error = result.unwrap_or(Err(MailboxError("reading the mailbox panicked"))).err();
    if last_result != Some(error) {
        receipts.emit_receipt_event(&provider_name, ReceiptEvent::Mailbox(error));
    }
    sleep(clock, mailbox.poll_interval()).await;
    (provider_name, Some(error))
}

async fn poll_mailbox(
    receipts: &ReceiptService,
    provider: &str,
    mailbox: &dyn BounceMailbox,
) -> Result<(), MailboxError> {
    let mut session = mailbox.open_session().await?;
    let mut result = Ok(());
    while let Some(receipt) = session.next().await? {
        match receipts.record_mail_receipt(provider, &receipt).await {
            Ok(outcome) => {
                session.mark_done(outcome != ReceiptOutcome::Unmarked && !receipt.statuses.is_empty()).await?
            }
            // Leave the email for the next poll, and continue: later ones may belong to a part of the store that is
            // available.
            Err(_) => result = Err(MailboxError("a receipt could not be recorded in the store")),
        }
    }
    result
}
