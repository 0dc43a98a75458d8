//! What the dashboard is told of this node.

use std::sync::Arc;

use async_trait::async_trait;
use belfry_domain::Delivery;

use super::parts::Parts;
use super::render::Templates;
use super::stores::{self, Stores};
use crate::admin::drill::Playing;
use crate::admin::sso::{Issuer, Sso};
use crate::admin::{Admin, AdminPorts, StorePlace, Surroundings};
use crate::config::{Config, OidcConfig, StoreKind};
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

    fn drill(&self, hop: Option<&str>) -> std::io::Result<Playing> {
        super::drill::play(hop)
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
    #[cfg(feature = "oidc")]
    fn issuer(&self, config: OidcConfig) -> Option<Box<dyn Issuer>> {
        use crate::admin::oidc::{OpenId, Registration};
        let OidcConfig { issuer, client_id, client_secret, scopes, ca, .. } = config;
        Some(Box::new(OpenId::new(Registration { issuer, client_id, client_secret, scopes, ca }, self.clock.clone())))
    }

    /// The configuration has refused it.
    #[cfg(not(feature = "oidc"))]
    fn issuer(&self, _: OidcConfig) -> Option<Box<dyn Issuer>> {
        None
    }

    fn sso(&self, config: &OidcConfig) -> Option<Sso> {
        let OidcConfig { label, name_claim, role_claim, roles, .. } = config.clone();
        let known = |(role, values): (String, _)| Some((serde_json::from_value(role.into()).ok()?, values));
        let roles = roles.into_iter().filter_map(known).collect();
        Some(Sso { issuer: self.issuer(config.clone())?, label, name_claim, role_claim, roles })
    }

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
            tasks: self.tasks.clone(),
            due: self.stores.due.clone(),
            sso: config.oidc.as_ref().and_then(|it| self.sso(it)),
        });
        self.tasks.start("pulse", Box::pin(admin.clone().pulse()));
        admin
    }
}
