//! The accept path of one simulated node.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_accept::address_slot::AddressSlot;
use belfry_accept::brands::LoadedBrands;
use belfry_accept::content_check::{ContentCheck, InspectMessage};
use belfry_accept::plan::Arrival;
use belfry_accept::response::AcceptOutcome;
use belfry_accept::stored_recipients::{RequestContext, StoredRecipients};
use belfry_accept::templates::LoadedTemplates;
use belfry_core::crypto::vault::Vault;
use belfry_core::policy::Policy;
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::ports::digests::DigestStore;
use belfry_core::ports::preferences::PreferenceStore;
use belfry_core::ports::recipients::RecipientStore;
use belfry_core::ports::suppressions::SuppressionStore;
use belfry_domain::notification::TemplateRef;
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{ChannelKind, NotificationId};
use belfry_request::caller::Caller;
use belfry_request::fields::FieldProblem;
use belfry_request::json;
use belfry_sandbox::Requester;
use belfry_service::{ServiceDeps, Services};
use belfry_templates::inputs::RenderInputs;
use belfry_templates::people::PeopleUsed;

use super::bugs::Bug;
use super::executor::NodeId;
use super::world::{NodeRuntime, World};

/// An idempotency key with this prefix is also the id of the intent's recipient.
pub const RECIPIENT_KEY_PREFIX: &str = "person-";

/// A notification that a simulated caller wants sent.
#[derive(Clone, Debug)]
pub struct Intent {
    pub tenant: &'static str,
    /// The idempotency key. An email whose key is `to-NAME` or `to-NAME/ANYTHING` goes to NAME, and any other to Ann.
    pub key: String,
    pub class: &'static str,
    pub channel: ChannelKind,
    /// Time of the first request, from the start of the run.
    pub request_at: Duration,
    /// Delay between the first request and the scheduled send time. Zero sends immediately.
    pub send_after: Duration,
    /// Number of duplicate requests sent after the acknowledgement.
    pub duplicate_count: u64,
    pub should_cancel: bool,
}

impl Intent {
    /// Returns the JSON fields of `to`.
    fn recipient_fields(&self) -> String {
        let address_field = match self.channel {
            ChannelKind::Email => {
                let name = self.key.strip_prefix("to-").and_then(|rest| rest.split('/').next());
                format!(r#""email":"{}@example.com""#, name.unwrap_or("ann"))
            }
            ChannelKind::Webhook => r#""webhook":"endpoint:shop""#.to_owned(),
            _ => r#""phone":"+46701234567""#.to_owned(),
        };
        if self.key.starts_with(RECIPIENT_KEY_PREFIX) {
            format!(r#""recipient":"{}",{address_field}"#, self.key)
        } else {
            address_field
        }
    }
}

pub struct AcceptPath {
    pub node: NodeId,
    pub runtime: Arc<NodeRuntime>,
    pub store: Arc<dyn DeliveryStore>,
    pub recipients: Arc<dyn RecipientStore>,
    pub suppressions: Arc<dyn SuppressionStore>,
    pub preferences: Arc<dyn PreferenceStore>,
    pub digests: Arc<dyn DigestStore>,
    pub vault: Arc<Vault>,
    pub policy: Arc<Policy>,
    pub bug: Option<Bug>,
}

/// A content check with a constant hash, since the simulation does its own rendering. While faults are on, templates
/// occasionally time out.
struct FixedContentCheck(World);

#[async_trait]
impl ContentCheck for FixedContentCheck {
    fn pin_template(&self, template: &str, _locale: Option<&str>) -> Result<TemplateRef, FieldProblem> {
        Ok(TemplateRef { name: template.into(), version: "v1".into(), locale: "en".into() })
    }

    fn people_used(&self, _template: &TemplateRef) -> PeopleUsed {
        PeopleUsed { steps: true, ..PeopleUsed::default() }
    }

    fn template_uses_links(&self, _template: &TemplateRef) -> bool {
        false
    }

    async fn render_and_hash(
        &self,
        _: Requester<'_>,
        inputs: &RenderInputs,
        slots: &[AddressSlot],
        _inspect: InspectMessage<'_>,
    ) -> Result<Vec<String>, Vec<FieldProblem>> {
        if inputs.source.template_ref().is_some() && self.0.faults_enabled() && self.0.sim.chance(3) {
            return Err(vec![FieldProblem { timed_out: true, ..FieldProblem::new("/template", "is too slow") }]);
        }
        Ok(slots.iter().map(|_| "frozen".to_owned()).collect())
    }
}

impl AcceptPath {
    /// Returns the `send_at` JSON field. It is relative to the start of the run, so duplicate requests are identical.
    fn send_at_field(&self, intent: &Intent) -> String {
        if intent.send_after.is_zero() {
            return String::new();
        }
        let send_at = self.runtime.world.started_at.plus(intent.request_at + intent.send_after);
        format!(r#""send_at":"{}","#, belfry_request::instant::rfc3339(send_at))
    }

    pub fn services(&self) -> Services {
        let services = Services::new(self.service_deps(), &[7; 32]);
        let observed = self.runtime.world.observations();
        if let Some(worker) = observed.workers.get(&self.node).filter(|_| !observed.always_queues) {
            services.intake.attach_worker(worker.clone());
        }
        services
    }

    pub fn service_deps(&self) -> ServiceDeps {
        let policy = self.policy.clone();
        ServiceDeps {
            vault: self.vault.clone(),
            deliveries: self.store.clone(),
            content_check: Arc::new(FixedContentCheck(self.runtime.world.clone())),
            recipients: self.recipients.clone(),
            suppressions: self.suppressions.clone(),
            preferences: self.preferences.clone(),
            digests: self.digests.clone(),
            clock: self.runtime.clone(),
            rng: self.runtime.clone(),
            telemetry: self.runtime.clone(),
            policy: Arc::new(move || policy.clone()),
        }
    }

    /// Returns the JSON content fields: a template with per-intent data for a digest class, otherwise inline content.
    fn content_fields(&self, intent: &Intent) -> String {
        let key = &intent.key;
        if self.policy.admission_rules(intent.class).digest.is_some() {
            return format!(r#""template":"items","data":{{"key":"{key}"}}"#);
        }
        match intent.channel {
            ChannelKind::Email => format!(r#""content":{{"subject":"Hello","text":"{key}"}}"#),
            channel @ (ChannelKind::Webhook | ChannelKind::WhatsApp) => {
                format!(r#""content":{{"{channel}":{{"text":"{key}"}}}}"#)
            }
            _ => format!(r#""content":{{"sms":"{key}"}}"#),
        }
    }

    /// Submits the intent and returns its id, or `None` if the store was unavailable or the template timed out.
    pub async fn submit(&self, intent: &Intent) -> Option<NotificationId> {
        let namespace = match self.bug {
            Some(Bug::KeyPerNode) => format!("node-{}", self.node),
            _ => "main".into(),
        };
        let caller = Caller {
            tenant: intent.tenant.into(),
            environment: "live".into(),
            namespace,
            key_id: "key_000000000000".into(),
            only: None,
        };
        let recipient_fields = intent.recipient_fields();
        let content_fields = self.content_fields(intent);
        let (class, channel, key) = (intent.class, intent.channel, &intent.key);
        let send_at = self.send_at_field(intent);
        let body = format!(
            r#"{{"class":"{class}",{send_at}"to":{{{recipient_fields}}},"channels":["{channel}"],"reference":"{key}",{content_fields}}}"#
        );
        let body = match self.policy.admission_rules(class).escalation {
            Some(_) => serde_json::json!({"class": class, "to": {"email": "ann@example.com", "phone": "+46701234567"},
                "content": {"subject": "Hello", "text": key, "sms": key}})
            .to_string(),
            None => body,
        };
        let services = self.services();
        let arrival = Arrival { key: intent.key.clone(), via: EntryPoint::Http, traceparent: None };
        let parsed_body = json::parse(body.as_bytes()).expect("the simulation writes JSON");
        let prepared_request = services
            .intake
            .prepare(
                RequestContext {
                    caller: &caller,
                    recipients: &StoredRecipients::default(),
                    brands: &LoadedBrands::default(),
                    templates: &LoadedTemplates::default(),
                },
                &arrival,
                &parsed_body,
                None,
            )
            .await;
        match services.intake.accept(&caller, vec![prepared_request]).await.ok()?.pop()? {
            AcceptOutcome::Created(receipt) | AcceptOutcome::Replayed(receipt) => {
                Some(receipt.id.parse().expect("an id"))
            }
            AcceptOutcome::Remembered(tombstone) => Some(tombstone.id.parse().expect("an id")),
            AcceptOutcome::Refused(refusal) if refusal.is_timeout() => None,
            other => panic!("the simulation sends only valid requests: {other:?}"),
        }
    }
}
