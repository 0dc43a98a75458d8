//! Schedules: one JSON value each, all under one hash tag. Updates use compare-and-set against the value that was read.

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::schedules::{
    DueSchedules, MAX_DUE_SCHEDULES, MAX_SCHEDULE_PAGE_SIZE, MAX_SCHEDULES, Schedule, SchedulePage, ScheduleRecord,
    ScheduleStore, WriteScheduleResult, schedule_key,
};
use belfry_core::store_rules::schedules;
use belfry_domain::UnixMs;
use redis::Value;

use crate::client::{ScriptCall, WaitFor};
use crate::codec::{Result, corrupt, reply};
use crate::keys::hash_owner;
use crate::replies;
use crate::script::Script;
use crate::store::{RedisStore, decimal_arg, signed_arg};

/// Parses a schedule's name and its stored JSON from a reply.
fn parse_named_entry(value: Value) -> Result<(String, String)> {
    let [name, text] = replies::into_array(value)?;
    Ok((replies::into_string(name)?, replies::into_string(text)?))
}

#[async_trait]
impl ScheduleStore for RedisStore {
    async fn write_schedule(
        &self,
        owner: &Owner,
        name: &str,
        expected: Option<&str>,
        new_schedule: Option<&Schedule>,
    ) -> Result<WriteScheduleResult> {
        // A node with a skewed clock would advance schedules that are not yet due. Stopping a schedule does not depend
        // on the clock.
        if new_schedule.is_some_and(|new_schedule| new_schedule.next_due().is_some()) {
            self.ensure_clock_in_sync()?;
        }
        let json = new_schedule.map(serde_json::to_vec).transpose();
        let json = json.map_err(|_| StoreError::Corrupt("cannot serialize a schedule".into()))?.unwrap_or_default();
        let args = vec![
            schedule_key(owner, name).as_bytes().to_vec(),
            expected.unwrap_or_default().as_bytes().to_vec(),
            json,
            new_schedule.and_then(Schedule::next_due).map(|at| signed_arg(at.0)).unwrap_or_default(),
            name.as_bytes().to_vec(),
            decimal_arg(MAX_SCHEDULES as u64),
        ];
        // A full server takes no further schedule, but one that it has can still be paused or deleted.
        let script = self.scripts.schedule.allowing_oom(expected.is_some());
        match replies::parse_i64(&self.run_schedule_script(script, "write", owner, args, WaitFor::Durable).await?)? {
            reply::CONFLICT => Ok(WriteScheduleResult::Conflict),
            reply::DONE => Ok(WriteScheduleResult::Done),
            reply::LIMIT_REACHED => Ok(WriteScheduleResult::TooMany),
            _ => Err(corrupt("a script reply")),
        }
    }

    async fn get_schedule(&self, owner: &Owner, name: &str) -> Result<Option<ScheduleRecord>> {
        let args = vec![schedule_key(owner, name).as_bytes().to_vec()];
        let json = replies::into_string(
            self.run_schedule_script(&self.scripts.schedule, "find", owner, args, WaitFor::Executed).await?,
        )?;
        if json.is_empty() { Ok(None) } else { schedules::parse_record(json).map(Some) }
    }

    async fn list_schedules(&self, owner: &Owner, after: Option<&str>, limit: u16) -> Result<SchedulePage> {
        let limit = limit.clamp(1, MAX_SCHEDULE_PAGE_SIZE);
        // Each index member is a name, a zero byte and a key, so appending `\x01` to the name starts after its member.
        let range_start = after.map_or_else(|| b"-".to_vec(), |after| [b"[", after.as_bytes(), b"\x01"].concat());
        // Fetch one extra entry to learn whether there is another page.
        let args = vec![range_start, decimal_arg(limit + 1)];
        let entries = replies::into_list(
            self.run_schedule_script(&self.scripts.schedule, "list", owner, args, WaitFor::Executed).await?,
        )?;
        Ok(schedules::build_page(entries.into_iter().map(parse_named_entry).collect::<Result<_>>()?, limit.into()))
    }

    async fn take_due_schedules(&self, now: UnixMs, retry_at: UnixMs, limit: u16) -> Result<DueSchedules> {
        self.ensure_clock_in_sync()?;
        if self.loss_gate.must_postpone_work() {
            return Ok(DueSchedules::default());
        }
        let args = vec![signed_arg(now.0), signed_arg(retry_at.0), decimal_arg(limit.clamp(1, MAX_DUE_SCHEDULES))];
        let no_owner = Owner { tenant: String::new(), environment: String::new() };
        let [next_due, stored_values] = replies::into_array(
            self.run_schedule_script(&self.scripts.schedule, "due", &no_owner, args, WaitFor::Executed).await?,
        )?;
        let mut batch =
            DueSchedules { next_due: replies::parse_score(&next_due)?.map(UnixMs), ..DueSchedules::default() };
        for stored_value in replies::into_list(stored_values)? {
            match replies::into_string(stored_value).and_then(schedules::parse_record) {
                Ok(schedule) => batch.schedules.push(schedule),
                Err(_) => batch.unreadable_count += 1,
            }
        }
        Ok(batch)
    }
}

impl RedisStore {
    async fn run_schedule_script(
        &self,
        script: &Script,
        operation: &str,
        owner: &Owner,
        args: Vec<Vec<u8>>,
        wait_for: WaitFor,
    ) -> Result<Value> {
        self.ensure_same_installation()?;
        let mut all_args = vec![operation.as_bytes().to_vec()];
        all_args.extend(args);
        let owner_index_name = [b"of".as_slice(), &hash_owner(owner)].concat();
        let keys = vec![
            self.key_names.schedules(b"texts"),
            self.key_names.schedules(b"due"),
            self.key_names.schedules(&owner_index_name),
        ];
        let call = ScriptCall { script, keys, args: all_args, wait_for, generation: None };
        let [reply] = replies::into_array(self.run_tracked(call).await?)?;
        Ok(reply)
    }
}
