//! Lists a recipient's open runs of a workflow that waits for events, so that an event reads no unrelated runs.

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::records::{ListEntry, ListMembership, ListOrder, ListQuery};
use belfry_core::records::{Records, Result};
use belfry_domain::Key;

use crate::lists::{List, MAX_PAGE_SIZE, list_keys};
use crate::runs::record::Run;
use crate::triggers::record::{Trigger, TriggerState};

/// The position of runs that continue a batch, whose items can have any cancel keys.
const AFTER_BATCH: u32 = u32::MAX;

/// Returns the position of the runs with a cancel key, given that key's list of triggers.
pub(crate) fn position_of(cancel_list: List) -> u32 {
    let [.., first, second, third] = *cancel_list.key.as_bytes();
    u32::from_be_bytes([0, first, second, third])
}

/// With `exit_on`, a run stays listed after its end, because its messages may still be unsent.
pub(crate) fn membership(run: &Run, trigger: &Trigger) -> Option<ListMembership> {
    let has_messages_to_cancel = trigger.workflow.has_exits() && run.accepted_sends().next().is_some();
    let is_listed = run.ended_at().is_none() || run.is_dead_letter() || has_messages_to_cancel;
    let position = trigger.state.event_position.filter(|_| is_listed)?;
    let list = List::runs_awaiting_events(&trigger.state.owner(), &trigger.state.workflow, &run.recipient).key;
    Some(ListMembership { list, position: if run.items.is_empty() { position } else { AFTER_BATCH } })
}

/// Returns the runs that an event may count for, or `None` if all of the recipient's runs must be read.
pub(super) async fn find_open_runs(
    records: &Records,
    owner: &Owner,
    workflow: &str,
    recipient: &str,
    cancel_key: Option<&str>,
) -> Result<Option<Vec<Key>>> {
    if !is_complete(records, owner, workflow).await? {
        return Ok(None);
    }
    let list = List::runs_awaiting_events(owner, workflow, recipient).key;
    let ranges = match cancel_key.map(|key| position_of(List::triggers_with_cancel_key(owner, workflow, key))) {
        // In this order, because closing a batch moves its items from the first to the second.
        Some(position) => vec![position..=position, AFTER_BATCH..=AFTER_BATCH],
        None => std::iter::once(0..=AFTER_BATCH).collect(),
    };
    let mut keys = Vec::new();
    for range in ranges {
        let after = Some(ListEntry { position: *range.start(), key: Key::from_bytes([0; 12]) });
        let query =
            ListQuery { list, is_in_one_partition: true, order: ListOrder::Ascending, after, limit: MAX_PAGE_SIZE };
        let mut entries = records.store.list_records(query).await?;
        entries.retain(|entry| range.contains(&entry.position));
        // Between two pages, a run could be replaced by a successor that sorts before the cursor.
        if entries.len() == usize::from(MAX_PAGE_SIZE) {
            return Ok(None);
        }
        keys.extend(entries.iter().map(|entry| entry.key));
    }
    Ok(Some(keys))
}

/// Whether all of the workflow's triggers list their runs. Those that version 0.3.0 accepted are older than any that do.
async fn is_complete(records: &Records, owner: &Owner, workflow: &str) -> Result<bool> {
    let list = List::triggers_of_workflow(owner, workflow).key;
    let query = ListQuery { list, is_in_one_partition: false, order: ListOrder::Descending, after: None, limit: 1 };
    let unindexed = list_keys(records, List::unindexed_triggers(owner, workflow), None, 1);
    let (oldest, unindexed) = futures::future::try_join(records.store.list_records(query), unindexed).await?;
    let Some(oldest) = oldest.first() else { return Ok(true) };
    // An unreadable trigger of somebody else must not fail the event.
    let oldest = records.get::<TriggerState>(oldest.key).await.ok().flatten();
    Ok(unindexed.items.is_empty() && oldest.is_some_and(|trigger| trigger.value.event_position.is_some()))
}
