//! Builds what the features share, and gives each feature the parts that it uses. No feature imports this module.

use std::sync::{Arc, OnceLock};

use belfry_accept::content_check::ContentCheck;
use belfry_accept::links::LinkSealer;
use belfry_accept::loader::ReferenceLoader;
use belfry_accept::recent_renders::RecentRenders;
use belfry_accept::{Intake, IntakeService};
use belfry_core::crypto::secret::Secret;
use belfry_core::crypto::vault::Vault;
use belfry_core::loss_gate::LossGate;
use belfry_core::migrations::Migrations;
use belfry_core::observe::TelemetrySink;
use belfry_core::platform::Platform;
use belfry_core::policy::PolicySource;
use belfry_core::ports::broadcasts::BroadcastStore;
use belfry_core::ports::caps::CapStore;
use belfry_core::ports::clock::{Clock, Rng};
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::ports::digests::DigestStore;
use belfry_core::ports::holds::HoldStore;
use belfry_core::ports::preferences::PreferenceStore;
use belfry_core::ports::recipients::RecipientStore;
use belfry_core::ports::schedules::ScheduleStore;
use belfry_core::ports::suppressions::SuppressionStore;
use belfry_core::ports::workflows::RunEraser;
use belfry_core::wake_queue::WakeQueue;
use belfry_directory::{Directory, DirectoryDeps};
use belfry_domain::engagement::Engagement;
use belfry_inbox::Inboxes;
use belfry_templates::stored::StoredTemplates;

use crate::broadcasts::BroadcastService;
use crate::broadcasts::row_service::RowService;
use crate::broadcasts::workbook::WorkbookSlots;
use crate::dead_letters::DeadLetterService;
use crate::deliveries::DeliveryService;
use crate::deliveries::engagement_queue::EngagementQueue;
use crate::digests::DigestService;
use crate::events::EventService;
use crate::events::dead_events::DeadEventStore;
use crate::inbox::InboxService;
use crate::integrations::IntegrationService;
use crate::otp::OtpService;
use crate::privacy::{PrivacyService, PrivacyStores};
use crate::receipts::ReceiptService;
use crate::replies::ReplyService;
use crate::required_classes::RequiredClasses;
use crate::schedules::ScheduleService;
use crate::schedules::worker::SchedulerDeps;
use crate::webhook_endpoints::WebhookEndpointService;
use crate::workflows::WorkflowHandle;

/// What every application provides.
#[derive(Clone)]
pub struct ServiceDeps {
    pub deliveries: Arc<dyn DeliveryStore>,
    pub content_check: Arc<dyn ContentCheck>,
    pub recipients: Arc<dyn RecipientStore>,
    pub suppressions: Arc<dyn SuppressionStore>,
    pub preferences: Arc<dyn PreferenceStore>,
    pub digests: Arc<dyn DigestStore>,
    pub vault: Arc<Vault>,
    pub clock: Arc<dyn Clock>,
    pub rng: Arc<dyn Rng>,
    pub telemetry: Arc<dyn TelemetrySink>,
    pub policy: PolicySource,
}

/// What a server has, but a drill or a dry run may lack.
#[derive(Default)]
pub struct ServiceOptions {
    pub migrations: Migrations,
    pub loss_gate: Arc<LossGate>,
    pub stored_templates: Option<Arc<StoredTemplates>>,
    pub inboxes: Option<Arc<Inboxes>>,
}

/// The state that a node's features share.
pub struct Services {
    pub deps: ServiceDeps,
    pub platform: Arc<Platform>,
    pub directory: Arc<Directory>,
    pub loader: Arc<ReferenceLoader>,
    pub intake: Arc<dyn Intake>,
    pub link_sealer: Arc<LinkSealer>,
    pub recent_renders: Arc<RecentRenders>,
    pub engagement_queue: Arc<EngagementQueue>,
    pub wake_queue: Arc<WakeQueue>,
    pub workflows: WorkflowHandle,
    pub inboxes: Option<Arc<Inboxes>>,
}

impl ServiceDeps {
    fn platform(&self, secret: &[u8; 32], migrations: Migrations, loss_gate: Arc<LossGate>) -> Arc<Platform> {
        let Self { vault, clock, rng, telemetry, policy, .. } = self.clone();
        Arc::new(Platform {
            vault,
            clock,
            rng,
            telemetry,
            policy,
            secret: Secret::new(secret),
            rollout: Arc::default(),
            migrations,
            loss_gate,
        })
    }

    fn directory(&self, platform: Arc<Platform>, engagement_queue: Arc<EngagementQueue>) -> Arc<Directory> {
        let Self { recipients, preferences, suppressions, .. } = self.clone();
        let on_unsubscribe = Arc::new(move |delivery| drop(engagement_queue.push(delivery, Engagement::Unsubscribed)));
        Arc::new(Directory::new(DirectoryDeps { platform, recipients, preferences, suppressions, on_unsubscribe }))
    }
}

impl Services {
    #[must_use]
    pub fn new(deps: ServiceDeps, secret: &[u8; 32]) -> Self {
        Self::with_options(deps, secret, ServiceOptions::default())
    }

    #[must_use]
    pub fn with_options(deps: ServiceDeps, secret: &[u8; 32], options: ServiceOptions) -> Self {
        let ServiceOptions { migrations, loss_gate, stored_templates, inboxes } = options;
        let platform = deps.platform(secret, migrations, loss_gate);
        let engagement_queue = Arc::new(EngagementQueue::new(deps.telemetry.clone()));
        let directory = deps.directory(platform.clone(), engagement_queue.clone());
        let loader = Arc::new(ReferenceLoader {
            vault: deps.vault.clone(),
            loss_gate: platform.loss_gate.clone(),
            recipients: directory.recipients.clone(),
            brands: directory.brands.clone(),
            stored_templates,
            content_check: deps.content_check.clone(),
        });
        let intake = Arc::new(IntakeService {
            platform: platform.clone(),
            directory: directory.clone(),
            deliveries: deps.deliveries.clone(),
            digests: deps.digests.clone(),
            link_sealer: Arc::new(LinkSealer::new(deps.policy.clone(), secret, deps.telemetry.clone())),
            content_check: deps.content_check.clone(),
            recent_renders: Arc::default(),
            worker: OnceLock::new(),
        });
        Self {
            link_sealer: intake.link_sealer.clone(),
            recent_renders: intake.recent_renders.clone(),
            wake_queue: Arc::default(),
            workflows: WorkflowHandle::default(),
            deps,
            platform,
            directory,
            loader,
            intake,
            engagement_queue,
            inboxes,
        }
    }

    #[must_use]
    pub fn deliveries(&self) -> DeliveryService {
        DeliveryService {
            platform: self.platform.clone(),
            endpoints: self.directory.endpoints.clone(),
            workflows: self.workflows.clone(),
            deliveries: self.deps.deliveries.clone(),
            wake_queue: self.wake_queue.clone(),
        }
    }

    #[must_use]
    pub fn receipts(&self) -> ReceiptService {
        ReceiptService {
            platform: self.platform.clone(),
            delivery_service: self.deliveries(),
            deliveries: self.deps.deliveries.clone(),
            suppressions: self.deps.suppressions.clone(),
            preferences: self.directory.preferences.clone(),
            brands: self.directory.brands.clone(),
            replies: self.replies(),
        }
    }

    #[must_use]
    pub fn replies(&self) -> ReplyService {
        ReplyService {
            platform: self.platform.clone(),
            workflows: self.workflows.clone(),
            deliveries: self.deps.deliveries.clone(),
        }
    }

    #[must_use]
    pub fn inbox(&self) -> InboxService {
        InboxService {
            inboxes: self.inboxes.clone(),
            delivery_service: self.deliveries(),
            deliveries: self.deps.deliveries.clone(),
        }
    }

    #[must_use]
    pub fn events(&self) -> EventService {
        EventService {
            platform: self.platform.clone(),
            intake: self.intake.clone(),
            loader: self.loader.clone(),
            workflows: self.workflows.clone(),
            required_classes: self.required_classes(),
        }
    }

    #[must_use]
    pub fn dead_events(&self) -> DeadEventStore {
        DeadEventStore { platform: self.platform.clone() }
    }

    #[must_use]
    pub fn dead_letters(&self) -> DeadLetterService {
        DeadLetterService {
            platform: self.platform.clone(),
            directory: self.directory.clone(),
            deliveries: self.deps.deliveries.clone(),
            dead_events: self.dead_events(),
            delivery_service: self.deliveries(),
            event_service: self.events(),
        }
    }

    #[must_use]
    pub fn integrations(&self) -> IntegrationService {
        IntegrationService { platform: self.platform.clone(), intake: self.intake.clone() }
    }

    #[must_use]
    pub fn otp(&self) -> OtpService {
        OtpService {
            deliveries: self.deps.deliveries.clone(),
            platform: self.platform.clone(),
            intake: self.intake.clone(),
            loader: self.loader.clone(),
            delivery_service: self.deliveries(),
        }
    }

    #[must_use]
    pub fn digests(&self) -> DigestService {
        DigestService {
            platform: self.platform.clone(),
            intake: self.intake.clone(),
            loader: self.loader.clone(),
            link_sealer: self.link_sealer.clone(),
            deliveries: self.deps.deliveries.clone(),
            digests: self.deps.digests.clone(),
            delivery_service: self.deliveries(),
        }
    }

    #[must_use]
    pub fn webhook_endpoints(&self) -> WebhookEndpointService {
        WebhookEndpointService {
            platform: self.platform.clone(),
            intake: self.intake.clone(),
            endpoints: self.directory.endpoints.clone(),
            destinations: self.directory.destinations.clone(),
            deliveries: self.deps.deliveries.clone(),
            delivery_service: self.deliveries(),
        }
    }

    #[must_use]
    pub fn broadcast_rows(&self) -> RowService {
        RowService {
            platform: self.platform.clone(),
            intake: self.intake.clone(),
            loader: self.loader.clone(),
            delivery_service: self.deliveries(),
        }
    }

    #[must_use]
    pub fn broadcasts(&self, store: Arc<dyn BroadcastStore>, caps: Arc<dyn CapStore>) -> BroadcastService {
        BroadcastService {
            platform: self.platform.clone(),
            intake: self.intake.clone(),
            loader: self.loader.clone(),
            directory: self.directory.clone(),
            deliveries: self.deps.deliveries.clone(),
            rows: self.broadcast_rows(),
            store,
            caps,
            workbook_slots: WorkbookSlots::default(),
        }
    }

    fn required_classes(&self) -> RequiredClasses {
        RequiredClasses {
            policy: self.platform.policy.clone(),
            categories: self.directory.categories.clone(),
            workflows: self.workflows.clone(),
        }
    }

    #[must_use]
    pub fn schedules(&self, store: Arc<dyn ScheduleStore>) -> ScheduleService {
        ScheduleService {
            platform: self.platform.clone(),
            intake: self.intake.clone(),
            workflows: self.workflows.clone(),
            store,
        }
    }

    #[must_use]
    pub fn scheduler(&self, schedules: Arc<dyn ScheduleStore>, holds: Arc<dyn HoldStore>) -> SchedulerDeps {
        SchedulerDeps {
            platform: self.platform.clone(),
            intake: self.intake.clone(),
            loader: self.loader.clone(),
            workflows: self.workflows.clone(),
            required_classes: self.required_classes(),
            delivery_service: self.deliveries(),
            schedules,
            holds,
        }
    }

    #[must_use]
    pub fn privacy(&self, stores: PrivacyStores, runs: Option<Arc<dyn RunEraser>>) -> PrivacyService {
        let PrivacyStores { retention, outbox, schedules, topics, broadcasts } = stores;
        PrivacyService {
            platform: self.platform.clone(),
            directory: self.directory.clone(),
            deliveries: self.deps.deliveries.clone(),
            inboxes: self.inboxes.clone(),
            dead_events: self.dead_events(),
            delivery_service: self.deliveries(),
            replies: self.replies(),
            retention,
            outbox,
            schedules,
            topics,
            broadcasts,
            runs,
        }
    }
}
