//! Whom a trigger has reached. Nothing is stored for this: it is derived from a page of runs and their notifications.

use belfry_core::endings::load_ending_context;
use belfry_core::policy::Policy;
use belfry_core::ports::deliveries::Owner;
use belfry_core::records::Result;
use belfry_domain::ending::{Ending, MissCause, Subject, UnsentStep, unsent_steps};
use belfry_domain::workflow::{RunEnd, RunId};
use belfry_domain::{ChannelKind, NotificationId, UnixMs};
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

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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

/// A person's first run, and the runs that continue its batches.
pub(super) struct PersonRuns {
    pub runs: Vec<RunView>,
    /// False if the record of a later run has expired.
    is_complete: bool,
}

impl PersonRuns {
    pub fn unsent_steps(&self, policy: &Policy, has_withdrawn_message: bool) -> Vec<UnsentStep<'_>> {
        let runs = Vec::from_iter(self.runs.iter().map(|run| (&*run.workflow, &run.state)));
        unsent_steps(&runs, &|class| policy.is_required(class), has_withdrawn_message)
    }
}

/// What became of one step or delivery.
struct Finding {
    /// `None` while it waits.
    ending: Option<Ending>,
    sentence: String,
    /// An inbox message that is not seen yet. It keeps a run from being reported as missed, but has reached nobody.
    is_unread: bool,
}

struct MessageFindings {
    /// One for each delivery and skipped channel.
    findings: Vec<Finding>,
    is_withdrawn: bool,
}

impl Finding {
    const fn new(ending: Option<Ending>, sentence: String) -> Self {
        Self { ending, sentence, is_unread: false }
    }

    fn without_record(what: &str) -> Self {
        Self::new(Some(Ending::Unknown), format!("The record of the {what} has expired."))
    }
}

/// Returns `None` if the person was reached.
fn summarize(findings: &[Finding]) -> Option<Unreached> {
    let kind = match Ending::best(findings.iter().filter(|finding| !finding.is_unread).map(|finding| finding.ending)) {
        Some(Ending::Reached) => return None,
        None => UnreachedKind::Pending,
        Some(Ending::Unknown) => UnreachedKind::Unknown,
        Some(Ending::Missed(cause)) => UnreachedKind::Missed(cause),
        Some(Ending::NotWanted) if findings.iter().any(|finding| finding.is_unread) => UnreachedKind::Pending,
        Some(Ending::NotWanted) => UnreachedKind::NotWanted,
    };
    let sentences = Vec::from_iter(findings.iter().map(|finding| finding.sentence.as_str()));
    Some(Unreached { kind, reason: sentences.join(" ") })
}

/// Returns the findings that the run itself records: its unsent steps, and where it waits or was stopped.
fn step_findings(run: &RunView, unsent: &[&UnsentStep<'_>], format_time: FormatTime<'_>) -> Vec<Finding> {
    let steps = run.explain(format_time);
    let mut findings = Vec::new();
    for step in &steps {
        if let Some(unsent) = unsent.iter().find(|unsent| unsent.step == step.step) {
            findings.push(Finding::new(Some(unsent.ending), format!("Step {}.", step.sentence)));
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
        findings.push(Finding::new(ending, sentence));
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
        let person = self.load_person_runs(owner, run.clone()).await?;
        let findings = self.person_findings(owner, &person, format_time).await?;
        let Some(mut unreached) = summarize(&findings) else { return Ok(None) };
        if matches!(unreached.kind, UnreachedKind::Pending | UnreachedKind::Missed(MissCause::NoAddress))
            && !findings.iter().all(|finding| finding.is_unread)
            && self.sends.recipients.get_recipient(owner, &run.recipient).await?.is_none()
        {
            unreached.reason.insert_str(0, "No recipient is stored with this id. ");
        }
        Ok(Some(unreached))
    }

    pub(super) async fn load_person_runs(&self, owner: &Owner, mut run: RunView) -> Result<PersonRuns> {
        let trigger = run.trigger;
        let mut runs = Vec::new();
        loop {
            // Only a single run's view has the details of a failure.
            if matches!(run.state.end(), Some(RunEnd::Failed(_))) {
                run = Box::pin(self.get_run(owner, run.id)).await?.unwrap_or(run);
            }
            let handed_on_to = (!run.continued_in.is_empty()).then(|| run.id.for_item(trigger));
            let next_id = run.merged_into.or(handed_on_to);
            runs.push(run);
            let Some(next_id) = next_id else { return Ok(PersonRuns { runs, is_complete: true }) };
            match self.run_records.load_runs(owner, vec![next_id.0]).await?.pop() {
                Some(next_run) => run = RunView::new(&next_run),
                None => return Ok(PersonRuns { runs, is_complete: false }),
            }
        }
    }

    /// Returns `None` if the person may still be reached.
    pub(super) async fn person_ending(&self, owner: &Owner, person: &PersonRuns) -> Result<Option<Ending>> {
        let findings = self.person_findings(owner, person, &|_| String::new()).await?;
        Ok(Ending::best(findings.iter().map(|finding| finding.ending)))
    }

    async fn person_findings(
        &self,
        owner: &Owner,
        person: &PersonRuns,
        format_time: FormatTime<'_>,
    ) -> Result<Vec<Finding>> {
        let mut findings = Vec::new();
        let mut has_withdrawn_message = false;
        for run in &person.runs {
            for (step, id) in run.notifications() {
                if run.state.inherited_from(step).is_none() {
                    match self.message_findings(owner, id).await? {
                        Some(of_message) => {
                            has_withdrawn_message |= of_message.is_withdrawn;
                            findings.extend(of_message.findings);
                        }
                        None => findings.push(self.finding_after_expiry(owner, run.id, step).await?),
                    }
                }
            }
        }
        let unsent = person.unsent_steps(&(self.progress.policy)(), has_withdrawn_message);
        for (run_index, run) in person.runs.iter().enumerate() {
            let of_run = Vec::from_iter(unsent.iter().filter(|step| step.run_index == run_index));
            findings.extend(step_findings(run, &of_run, format_time));
        }
        if !person.is_complete {
            findings.push(Finding::without_record("batch"));
        }
        Ok(findings)
    }

    /// Returns `None` if the record has expired.
    async fn message_findings(&self, owner: &Owner, id: NotificationId) -> Result<Option<MessageFindings>> {
        let Some(record) = self.deliveries.read(owner, id).await? else { return Ok(None) };
        let policy = (self.progress.policy)();
        let context = load_ending_context(&*self.deliveries, &policy, owner, std::slice::from_ref(&record)).await?;
        let mut findings = Vec::new();
        let mut is_withdrawn = false;
        for (delivery, ending) in context.deliveries(&record) {
            is_withdrawn |= delivery.is_withdrawn();
            let is_unread = delivery.channel == ChannelKind::Inbox
                && ending == Some(Ending::Reached)
                && !delivery.is_current_send_seen();
            let state = if is_unread { "It has not been seen.".to_owned() } else { delivery.explain_state() };
            findings.push(Finding { ending, sentence: format!("{}: {state}", delivery.channel), is_unread });
        }
        for (channel, reason) in record.notification.workflow.iter().flat_map(|origin| &origin.skipped_channels) {
            let sentence = format!("Not sent by {channel}: {}.", reason.description());
            findings.push(Finding::new(Subject::SkippedChannel(*reason).ending(), sentence));
        }
        Ok(Some(MessageFindings { findings, is_withdrawn }))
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
