//! Whom a trigger has reached. Nothing is stored for this: it is derived from a page of runs and their notifications.

use belfry_core::ports::deliveries::Owner;
use belfry_core::records::Result;
use belfry_domain::ending::{Ending, MissCause, Subject};
use belfry_domain::workflow::{RunEnd, RunId};
use belfry_domain::{ChannelKind, Delivery, NotificationId, UnixMs};
use futures::future::try_join_all;

use super::views::{RunView, Runs};

type FormatTime<'a> = &'a (dyn Fn(UnixMs) -> String + Sync);

/// Why a trigger has not reached a person.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unreached {
    pub kind: UnreachedKind,
    /// One sentence for each step or delivery, without addresses or content.
    pub reason: String,
}

/// If a person's messages differ, the variant declared first applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum UnreachedKind {
    Pending,
    Unknown,
    Missed(MissCause),
    NotWanted,
}

impl UnreachedKind {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Unknown => "unknown",
            Self::Missed(_) => "missed",
            Self::NotWanted => "not_wanted",
        }
    }
}

/// What became of one step or delivery.
struct Finding {
    /// `None` while it waits.
    ending: Option<Ending>,
    sentence: String,
}

impl Finding {
    fn without_record(what: &str) -> Self {
        Self { ending: Some(Ending::Unknown), sentence: format!("The record of the {what} has expired.") }
    }
}

/// Returns `None` if the person was reached.
fn summarize(findings: &[Finding]) -> Option<Unreached> {
    let mut kind = UnreachedKind::NotWanted;
    for finding in findings {
        kind = kind.min(match finding.ending {
            Some(Ending::Reached) => return None,
            None => UnreachedKind::Pending,
            Some(Ending::Unknown) => UnreachedKind::Unknown,
            Some(Ending::Missed(cause)) => UnreachedKind::Missed(cause),
            Some(Ending::NotWanted) => UnreachedKind::NotWanted,
        });
    }
    let sentences = Vec::from_iter(findings.iter().map(|finding| finding.sentence.as_str()));
    Some(Unreached { kind, reason: sentences.join(" ") })
}

/// Returns the findings that the run itself records: its unsent steps, and where it waits or was stopped.
fn step_findings(run: &RunView, format_time: FormatTime<'_>) -> Vec<Finding> {
    let steps = run.explain(format_time);
    let mut findings = Vec::new();
    for step in steps.iter().filter(|step| step.kind == "send" && run.state.inherited_from(step.step).is_none()) {
        if let ending @ Some(_) = run.state.outcome(step.step).and_then(|outcome| Subject::Step(outcome).ending()) {
            findings.push(Finding { ending, sentence: format!("Step {}.", step.sentence) });
        }
    }
    let ending = run.state.end().and_then(|end| Subject::RemainingSteps(end).ending());
    let has_later_send = run.workflow.sends().any(|(index, _)| index >= run.state.next_step());
    if has_later_send && (ending.is_some() || run.state.end().is_none()) {
        let last_step = match run.state.current_step() {
            Some(index) => steps.iter().find(|step| step.step == index),
            None => steps.iter().rfind(|step| step.outcome != "not_reached"),
        };
        let sentence = last_step
            .map_or_else(|| format!("The run is {}.", run.state_name), |step| format!("Step {}.", step.sentence));
        findings.push(Finding { ending, sentence });
    }
    findings
}

impl Runs {
    /// Of a page of a trigger's runs, keeps one for each person who was `reached`, or for each who was not.
    ///
    /// # Errors
    /// A store error.
    pub async fn filter_by_reach(
        &self,
        owner: &Owner,
        mut runs: Vec<RunView>,
        reached: bool,
        format_time: FormatTime<'_>,
    ) -> Result<Vec<RunView>> {
        // The runs that continue a batch are read through the person's first run.
        runs.retain(|run| run.id == RunId::new(run.trigger, &run.recipient));
        let reads = Vec::from_iter(runs.iter().map(|run| self.why_unreached(owner, run, format_time)));
        let reasons = try_join_all(reads).await?;
        for (run, unreached) in runs.iter_mut().zip(reasons) {
            run.unreached = unreached;
        }
        runs.retain(|run| run.unreached.is_none() == reached);
        Ok(runs)
    }

    /// Returns `None` if the person was reached.
    async fn why_unreached(
        &self,
        owner: &Owner,
        run: &RunView,
        format_time: FormatTime<'_>,
    ) -> Result<Option<Unreached>> {
        let Some(mut unreached) = summarize(&self.person_findings(owner, run.clone(), format_time).await?) else {
            return Ok(None);
        };
        if matches!(unreached.kind, UnreachedKind::Pending | UnreachedKind::Missed(MissCause::NoAddress))
            && self.sends.recipients.get_recipient(owner, &run.recipient).await?.is_none()
        {
            unreached.reason.insert_str(0, "No recipient is stored with this id. ");
        }
        Ok(Some(unreached))
    }

    /// Returns the findings of a person's first run, and of the runs that continue its batches.
    async fn person_findings(
        &self,
        owner: &Owner,
        mut run: RunView,
        format_time: FormatTime<'_>,
    ) -> Result<Vec<Finding>> {
        let trigger = run.trigger;
        let mut findings = Vec::new();
        loop {
            for (step, id) in run.notifications() {
                if run.state.inherited_from(step).is_none() {
                    match self.message_findings(owner, id, None).await? {
                        Some(of_message) => findings.extend(of_message),
                        None => findings.push(self.finding_after_expiry(owner, run.id, step).await?),
                    }
                }
            }
            // Only a single run's view has the details of a failure.
            if matches!(run.state.end(), Some(RunEnd::Failed(_))) {
                run = Box::pin(self.get_run(owner, run.id)).await?.unwrap_or(run);
            }
            findings.extend(step_findings(&run, format_time));
            let handed_on_to = (!run.continued_in.is_empty()).then(|| run.id.for_item(trigger));
            let Some(next_id) = run.merged_into.or(handed_on_to) else { return Ok(findings) };
            let Some(next_run) = self.run_records.load_runs(owner, vec![next_id.0]).await?.pop() else {
                findings.push(Finding::without_record("batch"));
                return Ok(findings);
            };
            run = RunView::new(&next_run);
        }
    }

    /// Returns a finding for each of the person's deliveries, on `channel` if given. `None` if the record has expired.
    async fn message_findings(
        &self,
        owner: &Owner,
        id: NotificationId,
        channel: Option<ChannelKind>,
    ) -> Result<Option<Vec<Finding>>> {
        let Some(record) = self.deliveries.read(owner, id).await? else { return Ok(None) };
        let mut findings = Vec::new();
        for delivery in &record.deliveries {
            if delivery.is_cc_or_bcc() || channel.is_some_and(|channel| channel != delivery.channel) {
                continue;
            }
            if let Some(digest) = delivery.merged_into() {
                let of_digest = Box::pin(self.message_findings(owner, digest, Some(delivery.channel))).await?;
                findings.extend(of_digest.unwrap_or_else(|| vec![Finding::without_record("digest")]));
            } else {
                findings.push(self.delivery_finding(owner, delivery));
            }
        }
        for (channel, reason) in record.notification.workflow.iter().flat_map(|origin| &origin.skipped_channels) {
            let sentence = format!("Not sent by {channel}: {}.", reason.description());
            findings.push(Finding { ending: Subject::SkippedChannel(*reason).ending(), sentence });
        }
        Ok(Some(findings))
    }

    fn delivery_finding(&self, owner: &Owner, delivery: &Delivery) -> Finding {
        let ending = match Subject::Delivery(delivery).ending() {
            Some(Ending::Reached) if (self.progress.policy)().fell_back_to_outbox(delivery, &owner.environment) => {
                Some(Ending::Missed(MissCause::NoProvider))
            }
            ending => ending,
        };
        Finding { ending, sentence: format!("{}: {}", delivery.channel.name(), delivery.explain_state()) }
    }

    /// A tombstone can prove that a message was sent. It cannot prove the opposite, because it has only the state of
    /// the least successful delivery.
    async fn finding_after_expiry(&self, owner: &Owner, run: RunId, step: u8) -> Result<Finding> {
        let progress = Box::pin(self.get_run(owner, run)).await?.and_then(|run| run.state.progress(step));
        let was_sent = progress.is_some_and(|progress| progress.sent_at.is_some() && progress.failed_at.is_none());
        let finding = Finding::without_record("message");
        Ok(if was_sent { Finding { ending: Some(Ending::Reached), ..finding } } else { finding })
    }
}
