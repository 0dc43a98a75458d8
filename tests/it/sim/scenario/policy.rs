//! Builds the policy of a run: its providers, routes and classes.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::policy::{ConfiguredProvider, OUTBOX_PROVIDER, Policy, Route};
use belfry_core::ports::provider::Receipt;
use belfry_domain::ChannelKind;
use belfry_domain::outcome::DuplicateProtection;
use tokio::sync::mpsc;

use super::SimRun;
use crate::sim::executor::NodeId;
use crate::sim::provider::ScriptedProvider;

impl SimRun {
    pub(super) fn policy(&self, node: NodeId, receipts: &mpsc::Sender<Receipt>) -> Arc<Policy> {
        let provider_with_latency = |latency, duplicate_protection, receipts, pace| ConfiguredProvider {
            adapter: Arc::new(ScriptedProvider {
                world: self.world.clone(),
                node,
                store: self.record_reader(),
                duplicate_protection,
                receipts,
                bug: self.plan.bug,
                latency,
            }),
            concurrency: 4,
            pace,
        };
        let provider = |duplicate_protection, receipts, pace| {
            provider_with_latency(self.plan.provider_latency, duplicate_protection, receipts, pace)
        };
        let mut policy = Policy {
            rules: self.rules.clone(),
            classes: self.classes.clone(),
            caps: self.plan.caps.clone(),
            providers: [
                (OUTBOX_PROVIDER.into(), provider(DuplicateProtection::None, None, None)),
                ("mail".into(), provider(DuplicateProtection::None, None, self.plan.pace.clone())),
                ("texts".into(), provider(DuplicateProtection::Lookup, Some(receipts.clone()), None)),
            ]
            .into(),
            routes: [(ChannelKind::Email, "mail"), (ChannelKind::Sms, "texts")]
                .map(|(kind, name)| (kind, vec![Route::unrestricted(name)]))
                .into(),
            record_retention: Duration::from_secs(15 * 24 * 3600),
            ..Policy::default()
        };
        if let Some(latency) = self.standby_latency {
            policy
                .providers
                .insert("standby".into(), provider_with_latency(latency, DuplicateProtection::None, None, None));
            let route = |name| Route { slow_after: Some(Duration::from_secs(1)), ..Route::unrestricted(name) };
            policy.routes.insert(ChannelKind::Email, vec![route("mail"), route("standby")]);
        }
        Arc::new(policy)
    }
}
