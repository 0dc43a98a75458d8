//! Scans all owners' records, newest first, and matches each with its effects. An effect (a message that a provider
//! accepted) that is left unmatched has no known intent.

use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;
use belfry_domain::{UnixMs, plural};
use serde::{Deserialize, Serialize};

use super::classify::classify_send;
use super::effects::{Effect, EffectIndex};
use super::intents::{ExpectedEffect, Intent, STUCK_AFTER, SendSummary};
use super::{Finding, FindingKind, ReconcileReport, to_timestamp};

/// Maximum number of findings of one kind that a comparison lists. All are counted.
const MAX_FINDINGS_PER_KIND: u64 = 10_000;
const MAX_IDS_PER_FINDING: usize = 8;

/// What a comparison has to scan.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReconcileScope {
    /// Pairs of tenant and environment.
    pub owners: Vec<(String, String)>,
    pub providers: Vec<String>,
    /// The longest expiry of any class. For this long after it was accepted, a send may still be attempted or get
    /// stuck.
    pub longest_expiry: Duration,
    /// Records that ended before this time may have been purged.
    #[serde(rename = "kept_since")]
    pub retained_since: UnixMs,
    pub now: UnixMs,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct IntentPageRequest {
    pub owner: (String, String),
    pub accepted_from: Option<UnixMs>,
    pub accepted_until: Option<UnixMs>,
    pub after: Option<u64>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct IntentPage {
    pub intents: Vec<Intent>,
    pub next: Option<u64>,
}

#[async_trait]
pub trait IntentSource: Sync {
    type Error;

    async fn fetch_page(&self, request: &IntentPageRequest) -> Result<IntentPage, Self::Error>;
}

pub struct Comparison {
    report: ReconcileReport,
    effects: EffectIndex,
    /// Per provider, the number of accepted calls that no log covers: those made before its log begins, or all of them
    /// if it has no log.
    uncovered_send_counts: BTreeMap<String, u64>,
    /// Number of sends that were accepted after an unknown outcome and that no log covers.
    possibly_duplicated_count: u64,
}

impl Comparison {
    /// `effects` must be read before the records, so that every call in a log is either recorded or still in progress.
    #[must_use]
    pub fn new(report: ReconcileReport, effects: EffectIndex) -> Self {
        Self { report, effects, uncovered_send_counts: BTreeMap::new(), possibly_duplicated_count: 0 }
    }

    /// Runs the comparison. Intents from at least `look_back` before the time range are always scanned. `on_progress`
    /// receives a percentage.
    ///
    /// # Errors
    /// Any error from `intents`.
    pub async fn run<I: IntentSource>(
        mut self,
        intents: &I,
        scope: &ReconcileScope,
        look_back: Duration,
        on_progress: &mut (dyn FnMut(usize) + Send),
    ) -> Result<ReconcileReport, I::Error> {
        let since = self.report.range.start().minus(look_back.max(scope.longest_expiry + STUCK_AFTER));
        let total_secs = scope.now.since(since).as_secs_f64().max(1.0);
        // No upper bound: an intent that the store lost and a caller submitted again is newer than its first effect.
        for (owner_index, owner) in scope.owners.iter().enumerate() {
            let mut request = IntentPageRequest {
                owner: owner.clone(),
                accepted_from: Some(since),
                accepted_until: None,
                after: None,
            };
            while let Some(reached_time) = self.compare_page(intents, &mut request).await? {
                let fraction = reached_time.map_or(0.0, |at| (scope.now.since(at).as_secs_f64() / total_secs).min(1.0));
                on_progress(((owner_index as f64 + fraction) * 100.0) as usize / scope.owners.len());
            }
        }
        // Also scan older records: the intent behind an effect may have been accepted months earlier, as a scheduled
        // send.
        for owner in &scope.owners {
            let mut request = IntentPageRequest {
                owner: owner.clone(),
                accepted_from: None,
                accepted_until: Some(since),
                after: None,
            };
            while self.unmatched_effects_in_range().next().is_some()
                && self.compare_page(intents, &mut request).await?.is_some()
            {}
        }
        on_progress(100);
        Ok(self.finish(scope))
    }

    /// Compares one page. Returns `None` after the last page; otherwise the creation time reached, if the page was not
    /// empty.
    async fn compare_page<I: IntentSource>(
        &mut self,
        intents: &I,
        request: &mut IntentPageRequest,
    ) -> Result<Option<Option<UnixMs>>, I::Error> {
        let page = intents.fetch_page(request).await?;
        for intent in &page.intents {
            self.compare_intent(&request.owner, intent);
        }
        request.after = page.next;
        Ok(page.next.map(|_| page.intents.last().map(|last_intent| last_intent.created_at)))
    }

    fn compare_intent(&mut self, (tenant, environment): &(String, String), intent: &Intent) {
        let range = self.report.range;
        if range.contains(intent.created_at) {
            *self.report.counts_by_state.entry(intent.state).or_default() += 1;
        }
        for (send, effects) in intent.sends.iter().zip(self.effects.take_for_sends(&intent.sends)) {
            let times = send
                .event_times
                .iter()
                .copied()
                .chain(send.provider_accepted_at)
                .chain(effects.iter().map(|effect| effect.at));
            let Some(at) = times.filter(|at| range.contains(*at)).max() else { continue };
            let log_index = self.find_covering_log(send);
            self.report.send_count += 1;
            self.report.log_checked_send_count += u64::from(log_index.is_some() || !effects.is_empty());
            let Some((kind, detail)) = classify_send(send, &effects, log_index.map(|index| &self.effects.logs[index]))
            else {
                continue;
            };
            let mut ids: Vec<String> = effects.iter().map(|effect| effect.ids[0].clone()).collect();
            if ids.is_empty() {
                ids.extend(send.provider_ids.iter().filter(|id| super::effects::is_safe_id(id)).cloned());
            }
            ids.truncate(MAX_IDS_PER_FINDING);
            self.report.add_finding(Finding {
                kind,
                at: to_timestamp(at),
                provider: send.provider.clone(),
                owner: Some(format!("{tenant}/{environment}")),
                notification: Some(intent.id),
                delivery: Some(send.delivery),
                effect_ids: ids,
                detail,
            });
        }
    }

    /// Returns the index of the log that must contain a send, and counts the send as uncovered if there is none.
    fn find_covering_log(&mut self, send: &SendSummary) -> Option<usize> {
        let accepted_at = send
            .provider_accepted_at
            .filter(|at| self.report.range.contains(*at) && send.expected == ExpectedEffect::One)?;
        // An empty log counts as covering the send: it is not truncated, and shows that nothing was sent.
        let covers_send = |log: &super::LogSummary| {
            log.starts_at.map_or(log.line_count == 0, |start| start <= to_timestamp(accepted_at))
        };
        let log_index = self.effects.logs.iter().position(|log| log.provider == send.provider && covers_send(log));
        if log_index.is_none() {
            *self.uncovered_send_counts.entry(send.provider.clone()).or_default() += 1;
            self.possibly_duplicated_count += u64::from(send.possibly_duplicated && send.copy_count < 2);
        }
        log_index
    }

    fn unmatched_effects_in_range(&self) -> impl Iterator<Item = &Effect> {
        self.effects.unmatched().filter(|effect| self.report.range.contains(effect.at))
    }

    fn finish(self, scope: &ReconcileScope) -> ReconcileReport {
        let mut report = self.report.clone();
        for effect in self.unmatched_effects_in_range() {
            let key_description = effect
                .key
                .map_or("The message has no key".into(), |key| format!("No record has the message's key {key}"));
            report.add_finding(Finding {
                kind: FindingKind::NoIntent,
                at: to_timestamp(effect.at),
                provider: self.effects.logs[effect.log_index].provider.clone(),
                owner: None,
                notification: None,
                delivery: None,
                effect_ids: effect.ids.iter().take(MAX_IDS_PER_FINDING).cloned().collect(),
                detail: format!(
                    "{key_description}, and no record has its id: it was lost by the store, erased, or sent by another system."
                ),
            });
        }
        report.findings.sort_by_key(|finding| (finding.kind, finding.at));
        report.notes = self.build_notes(scope);
        ReconcileReport { logs: self.effects.logs, ..report }
    }

    fn build_notes(&self, scope: &ReconcileScope) -> Vec<String> {
        let mut notes = Vec::new();
        for (provider, count) in &self.uncovered_send_counts {
            let has_log = self.effects.logs.iter().any(|log| log.provider == *provider);
            let explanation = if has_log {
                "its log starts too late to cover"
            } else {
                "no log was read, so its responses are the only evidence for"
            };
            notes.push(format!("{provider}: {explanation} {count} of the sends that it accepted."));
        }
        if let count @ 1.. = self.possibly_duplicated_count {
            notes.push(format!("{count} of those followed an unknown outcome and may have been sent twice."));
        }
        for log in &self.effects.logs {
            if log.unrecognized_line_count > 0 {
                notes.push(format!(
                    "{}: {} of {} had an unrecognised format.",
                    log.provider,
                    log.unrecognized_line_count,
                    plural(log.line_count, "line", "lines")
                ));
            }
            if log.effect_count == 0 && log.foreign_count > 0 {
                notes.push(format!(
                    "{}: no email in its log has a Message-ID generated by Belfry. Check that it is the right log.",
                    log.provider
                ));
            }
        }
        if self.report.range.start() < scope.retained_since {
            let since = to_timestamp(scope.retained_since);
            notes.push(format!(
                "Records that ended before {since:.0} may have been purged, so their effects may appear to have no \
                 intent."
            ));
        }
        notes
    }
}

impl ReconcileReport {
    fn add_finding(&mut self, finding: Finding) {
        let count = self.finding_counts.entry(finding.kind).or_default();
        *count += 1;
        if *count <= MAX_FINDINGS_PER_KIND {
            self.findings.push(finding);
        }
    }
}
