//! Frees the throttle slots of replaced runs that have sent nothing since they took them. Otherwise the replacement would
//! be throttled by the run that it cancelled, and neither would be sent. Releasing a slot twice, or one that was never
//! taken, changes nothing.

use belfry_core::ports::StoreError;
use belfry_core::ports::caps::{EndReservationRequest, EndReservationResult, ReserveRequest};
use belfry_core::ports::deliveries::MAX_BATCH_ITEMS;
use belfry_core::records::Result;
use belfry_domain::caps::ReservationOutcome;
use belfry_domain::workflow::{RunEnd, StepKind, StepOutcome, plan_throttle_reservation};
use futures::future::try_join_all;

use super::record::{ActiveRun, Run};
use super::throttles::{Throttles, reserve_request};
use crate::lists::{List, list_keys};
use crate::step_data::load_step_data;

/// How many of a recipient's latest runs a throttled replacement searches for those that it replaces.
const MAX_SEARCHED_RUNS: u16 = 32;

impl Throttles {
    /// Frees the unused slots of the replaced runs among `runs`. Returns whether they may have had any.
    pub(crate) async fn release_replaced(&self, runs: &[ActiveRun]) -> Result<bool> {
        let mut plans = Vec::new();
        for run in runs {
            if run.cancellation().is_some() && run.sources().iter().any(|trigger| trigger.state.replaced_in.is_some()) {
                plans.push(self.plan_releases(run));
            }
        }
        let releases = try_join_all(plans).await?.concat();
        for chunk in releases.chunks(MAX_BATCH_ITEMS) {
            if self.caps.end_reservations(chunk.to_vec()).await?.contains(&EndReservationResult::Unavailable) {
                return Err(StoreError::Unavailable("a shard did not respond".into()));
            }
        }
        Ok(!releases.is_empty())
    }

    /// Like [`Self::release_replaced`], for the runs that `run` replaces. The replacing request usually frees their slots,
    /// but not if it crashed, if their audience is large, or if a worker took the slot just afterwards.
    pub(super) async fn release_predecessors(&self, run: &ActiveRun) -> Result<bool> {
        let list = List::runs_of_recipient(&run.trigger.state.owner(), run.recipient());
        let page = list_keys(&self.records, list, None, MAX_SEARCHED_RUNS).await?;
        // An unreadable run of another workflow must not block this one.
        let mut records = Vec::new();
        for record in self.records.get_each::<Run>(page.items).await {
            records.extend(record.ok().flatten().filter(|other| other.value.state.end() != Some(RunEnd::Throttled)));
        }
        let mut runs = self.run_records.attach_readable_triggers(records).await;
        runs.retain(|other| other.trigger.state.replaced_in == run.trigger.cancel_key_list());
        self.release_replaced(&runs).await
    }

    async fn plan_releases(&self, run: &ActiveRun) -> Result<Vec<EndReservationRequest>> {
        let workflow = &run.trigger.workflow;
        let mut releases = Vec::new();
        for (index, step) in (0_u8..).zip(&workflow.steps).skip(run.state().first_step.into()) {
            let StepKind::Throttle(throttle) = &step.kind else { continue };
            // A worker takes the slot before it records the step.
            let may_hold_slot = matches!(run.state().outcome(index), None | Some(StepOutcome::Passed));
            if !may_hold_slot || self.may_send_after(run.clone(), index).await? {
                continue;
            }
            let mut run = run.clone();
            load_step_data(&self.records, &mut run).await?;
            let planned = self
                .conditions
                .with_facts(&run, |facts| plan_throttle_reservation(workflow, step, throttle, index, facts));
            // A run whose key cannot be rendered has taken no slot.
            let Ok(reservation) = planned.await? else { continue };
            let ReserveRequest { limits, reservation_key, .. } = reserve_request(&reservation);
            releases.push(EndReservationRequest { limits, reservation_key, outcome: ReservationOutcome::Released });
        }
        Ok(releases)
    }

    /// Whether a step after `throttle` may have sent a message or may still do so, also as part of a batch.
    async fn may_send_after(&self, mut run: ActiveRun, throttle: u8) -> Result<bool> {
        loop {
            if run.record.value.was_handed_on() || !self.stop_messages_after(&run, throttle).await? {
                return Ok(true);
            }
            let Some(next) = run.record.value.merged_into() else { return Ok(false) };
            match self.run_records.load_runs(&run.trigger.state.owner(), vec![next.0]).await?.pop() {
                Some(continuation) => run = continuation,
                None => return Ok(true),
            }
        }
    }

    /// Cancels a cancelled run's messages after step `throttle`, including those that a worker has not recorded yet.
    /// Returns whether it is certain that none has left.
    async fn stop_messages_after(&self, run: &ActiveRun, throttle: u8) -> Result<bool> {
        let Some(reason) = run.reason_to_cancel_messages() else { return Ok(false) };
        let is_due = run.record.value.runnable_at().is_some_and(|at| at <= self.clock.now());
        let caller = run.trigger.caller();
        for (index, step) in (0_u8..).zip(&run.trigger.workflow.steps).skip(throttle.into()) {
            let is_recorded = match (&step.kind, run.state().outcome(index)) {
                (_, Some(StepOutcome::Accepted(_))) => true,
                (StepKind::Send(_), None) if is_due => false,
                _ => continue,
            };
            let id = run.id().notification_id(&step.name);
            let may_have_left = match Box::pin(self.run_records.deliveries.cancel(&caller, id, &reason)).await? {
                Some((result, record)) => {
                    let is_in_digest = record.deliveries.iter().any(|delivery| delivery.merged_into().is_some());
                    result.may_have_arrived || !result.in_flight.is_empty() || is_in_digest
                }
                None => is_recorded,
            };
            if may_have_left {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
