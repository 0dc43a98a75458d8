//! Replaces the notifications that runs have recorded and the live store has lost; see [`crate::recovery`].

use belfry_core::observe::{TelemetryEvent, WorkflowEvent};
use belfry_core::ports::StoreError;
use belfry_core::records::Result;
use belfry_domain::delivery::StateName;
use belfry_domain::notification::Tombstone;
use belfry_domain::{Key, UnixMs};
use belfry_service::accept::content_check::MAX_CONCURRENT_RENDERS;
use belfry_service::accept::response::AcceptOutcome;
use futures::{StreamExt as _, stream};

use super::erasure::NO_FINGERPRINT;
use super::preparation::SendPreparer;
use super::record::Run;
use super::sends::PendingSend;
use crate::WorkflowService;
use crate::recovery::{Pass, Recovery};

impl WorkflowService {
    /// Checks the steps that these runs took from `since` on. An unreadable run is reported and skipped.
    pub(crate) async fn replace_lost_sends(
        &self,
        recovery: &Recovery,
        runs: Vec<Key>,
        since: UnixMs,
        pass: Pass,
    ) -> Result<()> {
        let checks: Vec<_> = runs.into_iter().map(|key| self.check_sends_of_run(recovery, key, since, pass)).collect();
        let mut results = stream::iter(checks).buffered(MAX_CONCURRENT_RENDERS);
        while let Some(result) = results.next().await {
            match result {
                Ok(()) => {}
                Err(StoreError::Unavailable(_)) => return result,
                Err(error) => self.records.report(error),
            }
        }
        Ok(())
    }

    async fn check_sends_of_run(&self, recovery: &Recovery, key: Key, since: UnixMs, pass: Pass) -> Result<()> {
        let records = self.records.get_all::<Run>(vec![key]).await?;
        let Some(run) = self.attach_triggers(records).await?.pop() else { return Ok(()) };
        let recent_sends: Vec<_> = run.record.value.accepted_sends().filter(|(_, at)| *at >= since).collect();
        for (step, accepted_at) in recent_sends {
            let Some(definition) = run.trigger.workflow.step(step) else { continue };
            let id = run.id().notification_id(&definition.name);
            if recovery.detector.is_lost(id).await? {
                self.replace_send(recovery, PendingSend { run: run.clone(), step, id }, accepted_at, pass).await?;
            }
        }
        Ok(())
    }

    async fn replace_send(
        &self,
        recovery: &Recovery,
        send: PendingSend,
        accepted_at: UnixMs,
        pass: Pass,
    ) -> Result<()> {
        let intake = &self.deps.intake;
        let policy = (intake.deps().policy)();
        let class = send.send_step().and_then(|(_, step)| policy.classes.get(&step.class));
        let window = class.map_or(send.run.trigger.state.window, |class| class.dedup_window);
        // An older notification may simply have expired. Half the window allows for clock skew.
        if self.now().since(accepted_at) >= window / 2 {
            return Ok(());
        }
        let caller = send.run.trigger.caller();
        let (recipients, templates) = self.load_send_inputs(&caller, std::slice::from_ref(&send)).await?;
        let candidate = SendPreparer { intake, caller: &caller, recipients, templates }.prepare(&send).await;
        let replacement = candidate.zip(class).map(|(candidate, class)| candidate.replacing_lost(class, accepted_at));
        let outcome = match intake.accept(&caller, Vec::from_iter(replacement)).await?.pop() {
            Some(AcceptOutcome::Created(_)) if class.is_some_and(|class| class.is_at_most_once()) => "unknown",
            Some(AcceptOutcome::Created(_)) => "accepted_again",
            Some(AcceptOutcome::Refused(_)) | None if pass == Pass::Final => {
                let tombstone = Tombstone {
                    id: send.id,
                    fingerprint: NO_FINGERPRINT.to_owned(),
                    state: StateName::Unknown,
                    dedup_until: accepted_at.plus(window),
                };
                recovery.retention.insert_tombstones_if_absent(vec![tombstone]).await?;
                "unrecoverable"
            }
            _ => return Ok(()),
        };
        let event = WorkflowEvent::SendLost { run: send.run.id(), notification: send.id, outcome };
        self.records.telemetry.record(&TelemetryEvent::Workflow(event));
        Ok(())
    }
}
