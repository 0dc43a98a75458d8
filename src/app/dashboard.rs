//! What the dashboard is told of this node.

use std::sync::Arc;

use async_trait::async_trait;
use belfry_domain::Delivery;

use super::parts::Parts;
use super::render::Templates;
use super::stores::{self, Stores};
use crate::admin::{Admin, AdminPorts, StorePlace, Surroundings};
use crate::config::{Config, StoreKind};
use crate::content::Content;
use crate::engine::{Render, RenderFault};
use crate::machine::MachineDice;
use crate::ports::StoreError;
use crate::ports::circuits::OpenCircuit;
use crate::ports::clock::Tasks;
use crate::ports::flows::Flows;
use crate::ports::message::Rendered;
use crate::ports::tally::Tally;
use crate::telemetry::Recorder;

struct Around {
    recorder: Arc<Recorder>,
    stores: Stores,
    templates: Templates,
}

#[async_trait]
impl Surroundings for Around {
    fn take_tally(&self) -> Tally {
        self.recorder.take_tally()
    }

    fn circuits(&self) -> Vec<OpenCircuit> {
        self.recorder.open_circuits()
    }

    fn flows(&self) -> Flows {
        self.recorder.flows()
    }

    fn content(&self) -> Arc<Content> {
        self.templates.content()
    }

    async fn findings(&self) -> Result<Vec<String>, StoreError> {
        self.stores.findings().await
    }

    async fn message(&self, of: &Delivery, inputs: &str) -> Result<Option<Rendered>, StoreError> {
        match self.templates.render(of.notification, inputs, of.channel, &of.slot).await {
            Ok(made) => Ok(Some(made.message)),
            Err(RenderFault::Store(why)) => Err(why),
            Err(RenderFault::Broken(_)) => Ok(None),
        }
    }
}

impl Parts {
    /// With its pulse started.
    pub(super) fn admin(&self, config: &Config) -> Arc<Admin> {
        let (at, shared) = match config.store.kind {
            _ if self.stores.are_in_memory() => ("Memory".into(), false),
            StoreKind::Sqlite => (format!("SQLite at {}", config.store.sqlite.path.display()), false),
            StoreKind::Redis => (format!("Redis at {}", stores::place(&config.store.redis)), true),
        };
        let around = Arc::new(Around {
            recorder: self.recorder.clone(),
            stores: self.stores.clone(),
            templates: self.templates(),
        });
        let admin = Admin::new(AdminPorts {
            node: self.node.clone(),
            roles: self.roles.to_string(),
            store: StorePlace { at, shared, durability: self.stores.durability.clone() },
            around,
            deliveries: self.stores.deliveries.clone(),
            support: self.stores.support.clone(),
            gatherings: self.stores.gatherings.clone(),
            vault: self.vault.clone(),
            clock: self.clock.clone(),
            dice: Arc::new(MachineDice),
        });
        self.tasks.start("pulse", Box::pin(admin.clone().pulse()));
        admin
    }
}
