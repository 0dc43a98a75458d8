//! Reads the recipient's choices that batches obey: their frequencies, and the topics that they follow.

use std::collections::BTreeSet;

use belfry_core::records::Result;
use belfry_domain::precedence::MessageKind;
use belfry_domain::workflow::{RunId, Step, Windows};

use super::Batches;
use crate::runs::record::ActiveRun;
use crate::topics::find_topics;

impl Batches {
    /// Sets [`ActiveRun::frequencies`].
    pub(crate) async fn load_frequencies(&self, run: &mut ActiveRun) -> Result<()> {
        let trigger = run.trigger.clone();
        for step in trigger.workflow.steps.iter().skip(run.state().next_step().into()) {
            if let Some(Windows::ByFrequency { category, .. }) = step.batch().map(|batch| &batch.windows)
                && let Some(class) = trigger.content.categories.get(category)
            {
                let kind = MessageKind { class, category, brand: trigger.content.brand_id() };
                let recipients = [run.recipient().to_owned()];
                for frequency in self.preferences.frequencies(&trigger.state.owner(), kind, &recipients).await? {
                    run.frequencies.insert(category.clone(), frequency?);
                }
            }
        }
        Ok(())
    }

    /// Returns those of a batch's items that `drop_muted` leaves out.
    pub(super) async fn find_muted(&self, step: u8, items: &[ActiveRun]) -> Result<BTreeSet<RunId>> {
        let Some(first) = items.first() else { return Ok(BTreeSet::new()) };
        let batch = first.trigger.workflow.step(step).and_then(Step::batch);
        let Some(batch) = batch.filter(|batch| batch.drop_muted) else { return Ok(BTreeSet::new()) };
        let names = items.iter().flat_map(|item| &item.trigger.content.topics).map(String::as_str).collect();
        let topics = find_topics(&*self.topics, &first.trigger.state.owner(), first.recipient(), names).await?;
        let ignores_mutes = self.run_records.trigger_records.ignores_mutes(&first.trigger.workflow);
        let followed = topics.into_iter().filter(|topic| topic.is_subscribed && (ignores_mutes || !topic.is_muted));
        let followed: BTreeSet<String> = followed.map(|topic| topic.topic).collect();
        let is_muted = |item: &&ActiveRun| {
            let content = &item.trigger.content;
            let is_named = content.named_runs.contains(&RunId::new(item.trigger.id, item.recipient()));
            batch.drops_as_muted(&content.topics, is_named, |topic| followed.contains(topic))
        };
        Ok(items.iter().filter(is_muted).map(ActiveRun::id).collect())
    }
}
