//! What tenants store about the people they notify and the places they send to.

pub mod brands;
pub mod categories;
pub mod destinations;
pub mod endpoints;
mod migrations;
pub mod preferences;
pub mod recipients;
pub mod reset_index;
pub mod slack;
pub mod suppressions;
pub mod topic_details;
pub mod views;

use std::sync::Arc;

use belfry_core::brand::store::BrandStore;
use belfry_core::category::CategoryStore;
use belfry_core::platform::Platform;
use belfry_core::policy::consent::{self, Consent, ConsentQuery, ConsentSources};
use belfry_core::policy::defaults::DefaultsSource;
use belfry_core::ports::preferences::PreferenceStore;
use belfry_core::ports::recipients::RecipientStore;
use belfry_core::ports::suppressions::SuppressionStore;
use belfry_core::records::Result;
use belfry_core::slack::connections::Connections;

use crate::destinations::DestinationService;
use crate::endpoints::EndpointRegistry;
use crate::preferences::usage::UsageStore;
use crate::preferences::{PreferenceService, UnsubscribeListener};
use crate::recipients::RecipientService;
use crate::recipients::tokens::RecipientTokens;
use crate::reset_index::ResetIndex;
use crate::slack::SlackService;
use crate::suppressions::SuppressionService;
use crate::topic_details::TopicDetailsStore;

pub struct DirectoryDeps {
    pub platform: Arc<Platform>,
    pub recipients: Arc<dyn RecipientStore>,
    pub preferences: Arc<dyn PreferenceStore>,
    pub suppressions: Arc<dyn SuppressionStore>,
    pub on_unsubscribe: UnsubscribeListener,
}

/// A node has one, because its parts hold the node's caches.
pub struct Directory {
    pub recipients: Arc<RecipientService>,
    pub recipient_tokens: RecipientTokens,
    pub preferences: PreferenceService,
    pub suppressions: SuppressionService,
    pub brands: Arc<BrandStore>,
    pub categories: Arc<CategoryStore>,
    pub defaults: DefaultsSource,
    pub destinations: Arc<DestinationService>,
    pub endpoints: Arc<EndpointRegistry>,
    pub slack: SlackService,
    pub topic_details: TopicDetailsStore,
    pub reset_index: ResetIndex,
    platform: Arc<Platform>,
}

impl Directory {
    #[must_use]
    pub fn new(deps: DirectoryDeps) -> Self {
        let DirectoryDeps { platform, recipients, preferences, suppressions, on_unsubscribe } = deps;
        let Platform { vault, clock, .. } = &*platform;
        let brands = Arc::new(BrandStore::new(vault.clone(), clock.clone()));
        let categories = Arc::new(CategoryStore::new(vault.clone(), clock.clone()));
        let defaults = DefaultsSource { brands: brands.clone(), categories: categories.clone() };
        let endpoints = Arc::new(EndpointRegistry::new(platform.clone()));
        let reset_index = ResetIndex { platform: platform.clone() };
        let preferences = PreferenceService {
            store: preferences,
            on_unsubscribe,
            platform: platform.clone(),
            recipients: recipients.clone(),
            suppressions: suppressions.clone(),
            defaults: defaults.clone(),
            reset_index: reset_index.clone(),
            usage: Arc::new(UsageStore::new(platform.clone())),
            workflows: None,
        };
        Self {
            preferences: preferences.clone(),
            destinations: Arc::new(DestinationService {
                platform: platform.clone(),
                recipients: recipients.clone(),
                brands: brands.clone(),
                endpoints: endpoints.clone(),
            }),
            recipients: Arc::new(RecipientService { platform: platform.clone(), store: recipients, preferences }),
            recipient_tokens: RecipientTokens { vault: vault.clone(), clock: clock.clone() },
            suppressions: SuppressionService { platform: platform.clone(), store: suppressions },
            slack: SlackService {
                platform: platform.clone(),
                brands: brands.clone(),
                connections: Connections(vault.clone()),
            },
            topic_details: TopicDetailsStore(vault.clone()),
            brands,
            categories,
            defaults,
            endpoints,
            reset_index,
            platform,
        }
    }

    /// Reads the suppressions, preferences and defaults for each query.
    pub fn load_consent(&self, queries: Vec<ConsentQuery>) -> impl Future<Output = Vec<Result<Consent>>> {
        let sources = ConsentSources {
            suppressions: &*self.suppressions.store,
            preferences: &*self.preferences.store,
            defaults: Some(&self.defaults),
            holders: Some(&*self.recipients),
            secret: &self.platform.secret,
        };
        consent::load_consent(sources, queries)
    }
}
