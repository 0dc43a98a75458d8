//! Cancels the messages that a run has accepted and that have not left yet, dead letters included.

use belfry_core::records::Result;
use belfry_domain::NotificationId;
use belfry_domain::workflow::{RunEnd, RunId, Workflow};
use belfry_service::deliveries::cancel::StopCounts;

use super::record::{ActiveRun, Run, RunRecords};

impl Run {
    /// Returns the notifications that the run `id` has accepted.
    pub fn notification_ids(&self, id: RunId, workflow: &Workflow) -> Vec<NotificationId> {
        let steps = self.accepted_sends().filter_map(|(index, _)| workflow.step(index));
        steps.map(|step| id.notification_id(&step.name)).collect()
    }
}

impl ActiveRun {
    /// Returns why the run's unsent messages are cancelled, if they are.
    pub fn reason_to_cancel_messages(&self) -> Option<String> {
        match self.cancellation()? {
            RunEnd::Replaced => Some("a later trigger replaced it".to_owned()),
            RunEnd::Exited(index) => {
                let event = self.trigger.workflow.definition.exit_on.get(usize::from(index))?;
                Some(format!("the event `{event}` ended its run"))
            }
            _ => {
                let cancels_messages = self.sources().iter().all(|trigger| trigger.state.cancels_messages);
                cancels_messages.then(|| "its run was cancelled".to_owned())
            }
        }
    }
}

impl RunRecords {
    /// Does nothing without a [reason](ActiveRun::reason_to_cancel_messages). Idempotent.
    pub(crate) async fn cancel_unsent_messages(&self, run: &ActiveRun) -> Result<StopCounts> {
        let mut counts = StopCounts::default();
        let Some(reason) = run.reason_to_cancel_messages() else { return Ok(counts) };
        let caller = run.trigger.caller();
        for id in run.record.value.notification_ids(run.id(), &run.trigger.workflow) {
            if let Some((result, _)) = Box::pin(self.deliveries.cancel(&caller, id, &reason)).await? {
                counts += result.counts();
            }
        }
        Ok(counts)
    }
}
