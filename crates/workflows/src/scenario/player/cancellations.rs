//! Applies a scenario's cancellations, and orders its triggers by `sequence` as a server does.

use belfry_domain::workflow::RunEnd;

use super::{Player, Run};
use crate::scenario::format::{Cancel, Trigger};
use crate::triggers::sequence::SequenceMark;

impl<'a> Player<'a> {
    /// Records the trigger's sequence, and returns whether an earlier trigger or cancellation stops it.
    pub(super) fn is_superseded(&mut self, trigger: &'a Trigger) -> Result<bool, String> {
        match (trigger.replace, trigger.cancel_key.as_deref(), trigger.sequence) {
            (true, None, _) => Err("`replace` needs `cancel_key`".to_owned()),
            (false, _, Some(_)) => Err("`sequence` needs `replace`".to_owned()),
            (true, Some(cancel_key), Some(sequence)) => {
                Ok(self.raise_sequence(cancel_key, SequenceMark::of_trigger(sequence)).supersedes(sequence))
            }
            (_, _, None) => Ok(false),
        }
    }

    fn raise_sequence(&mut self, cancel_key: &'a str, mark: SequenceMark) -> SequenceMark {
        let highest = self.highest_sequences.entry(cancel_key).or_insert(mark);
        *highest = mark.max(*highest);
        *highest
    }

    pub(super) fn cancel(&mut self, Cancel { cancel_key, recipients, sequence }: &'a Cancel) -> Result<(), String> {
        let mark = sequence.map(SequenceMark::of_cancellation);
        if let Some(mark) = mark {
            if recipients.is_some() {
                return Err("`sequence` cannot be combined with `recipients`".to_owned());
            }
            self.raise_sequence(cancel_key, mark);
        }
        let cancelled_count = self.cancel_where(RunEnd::Cancelled, |run| {
            run.trigger.cancel_key.as_ref() == Some(cancel_key)
                && recipients.as_ref().is_none_or(|recipients| recipients.contains(&run.recipient))
                && mark.zip(run.trigger.sequence).is_none_or(|(mark, sequence)| mark.supersedes(sequence))
        });
        if cancelled_count == 0 {
            self.report.notes.push(format!("the cancellation of {cancel_key} found no waiting run"));
        }
        Ok(())
    }

    /// Cancels the selected runs of triggers, and those that continue only them. Returns how many were waiting.
    pub(super) fn cancel_where(&mut self, end: RunEnd, is_selected: impl Fn(&Run<'_>) -> bool) -> usize {
        let mut cancelled_count = 0_usize;
        for run in &mut self.runs {
            // A run comes after its origins, so they are already decided.
            if run.origins.len() == 1 && is_selected(run) {
                self.cancelled_origins.insert(run.origins[0], end);
            }
            let is_cancelled = run.origins.iter().all(|origin| self.cancelled_origins.contains_key(origin));
            cancelled_count += usize::from(is_cancelled && run.state.cancel_as(end, self.now));
        }
        cancelled_count
    }
}
