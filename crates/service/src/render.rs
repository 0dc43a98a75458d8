//! Provides template rendering to request handling and to the delivery engine. Current templates come from memory;
//! pinned versions that are no longer on disk come from the store.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_accept::address_slot::AddressSlot;
use belfry_accept::content_check::{ContentCheck, InspectMessage, person_pointer};
use belfry_accept::links::LinkSealer;
use belfry_accept::recent_renders::{HashedMessage, RecentRenders};
use belfry_accept::stored_recipients::{profile_email, profile_phone};
use belfry_core::crypto::links::LinkedAddress;
use belfry_core::crypto::secret::Secret;
use belfry_core::crypto::vault::Vault;
use belfry_core::message::{Address, RenderedContent, hash_with_settings};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::ports::installation::InstallationStore;
use belfry_core::ports::recipients::{DeviceRef, PlannedDevice, Profile};
use belfry_core::ports::renderer::{MessageRenderError, MessageRenderer, RenderedMessage};
use belfry_domain::address_change::{AddressChange, NewAddress};
use belfry_domain::notification::TemplateRef;
use belfry_domain::{ChannelKind, Delivery, Notification, NotificationId, Priority};
use belfry_request::fields::FieldProblem;
use belfry_request::{address, phone};
use belfry_sandbox::{Purpose, Requester};
use belfry_templates::inputs::{ContentSource, DEVICE_SLOT_PREFIX, DeviceSummary, RenderInputs};
use belfry_templates::people::PeopleUsed;
use belfry_templates::stored::StoredTemplates;
use belfry_templates::{RenderError, RenderErrorKind, TemplateCatalog, TemplateImportError, hash, plain, push};
use tokio::sync::watch;

use crate::Services;
use crate::deliveries::badge::UnreadBadges;

/// How soon a push checks again whether its notification's inbox message is stored.
const INBOX_RECHECK_DELAY: Duration = Duration::from_millis(200);

/// The current templates, replaced as a whole on reload.
#[derive(Clone)]
pub struct Templates {
    catalog_receiver: watch::Receiver<Arc<TemplateCatalog>>,
    installation: Arc<dyn InstallationStore>,
    /// Used to load attachments.
    deliveries: Arc<dyn DeliveryStore>,
    /// Used to decrypt login codes and actors.
    vault: Option<Arc<Vault>>,
    /// The installation secret, used to hash phone numbers.
    secret: Option<Secret>,
    /// Loads and caches the versions that are not in the catalog.
    stored_templates: Option<Arc<StoredTemplates>>,
    /// Set only for sending, so that a preview has no tracked links and no pixel.
    link_sealer: Option<Arc<LinkSealer>>,
    /// Set only for sending.
    recent_renders: Option<Arc<RecentRenders>>,
    /// Set only for sending.
    badges: Option<Arc<UnreadBadges>>,
}

impl Templates {
    pub fn new(
        catalog_receiver: watch::Receiver<Arc<TemplateCatalog>>,
        installation: Arc<dyn InstallationStore>,
        deliveries: Arc<dyn DeliveryStore>,
    ) -> Self {
        Self {
            catalog_receiver,
            installation,
            deliveries,
            vault: None,
            secret: None,
            stored_templates: None,
            link_sealer: None,
            recent_renders: None,
            badges: None,
        }
    }

    #[must_use]
    pub fn with_vault(self, vault: Arc<Vault>) -> Self {
        Self { vault: Some(vault), ..self }
    }

    #[must_use]
    pub fn with_secret(self, secret: Secret) -> Self {
        Self { secret: Some(secret), ..self }
    }

    #[must_use]
    pub fn for_sending(self, services: &Services) -> Self {
        let badges = UnreadBadges::new(services.platform.clone(), self.deliveries.clone(), services.inboxes.clone());
        Self {
            link_sealer: Some(services.link_sealer.clone()),
            recent_renders: Some(services.recent_renders.clone()),
            badges: Some(Arc::new(badges)),
            ..self
        }
    }

    #[must_use]
    pub fn with_stored(self, stored_templates: Arc<StoredTemplates>) -> Self {
        Self { stored_templates: Some(stored_templates), ..self }
    }

    #[must_use]
    pub fn catalog(&self) -> Arc<TemplateCatalog> {
        self.catalog_receiver.borrow().clone()
    }
}

/// Stores the current version of every template. This must happen before any notification is pinned to that version, so
/// that it renders the same after the files on disk change.
///
/// # Errors
/// Fails if the store cannot save them.
pub async fn store_current_templates(
    catalog: &TemplateCatalog,
    installation: &dyn InstallationStore,
) -> Result<(), StoreError> {
    /// Saves run concurrently so that they can share one disk sync.
    const MAX_CONCURRENT_SAVES: usize = 16;
    let versions: Vec<String> =
        catalog.names().filter_map(|name| catalog.freeze(name, None).ok()).map(|template| template.version).collect();
    for chunk in versions.chunks(MAX_CONCURRENT_SAVES) {
        let snapshots: Vec<_> = chunk.iter().filter_map(|version| Some((version, catalog.export(version)?))).collect();
        let saves: Vec<_> =
            snapshots.iter().map(|(version, snapshot)| installation.save_template(version, snapshot)).collect();
        futures::future::try_join_all(saves).await?;
    }
    Ok(())
}

#[async_trait]
impl MessageRenderer for Templates {
    async fn render(&self, delivery: &Delivery, inputs: &str) -> Result<RenderedMessage, MessageRenderError> {
        let &Delivery { notification, channel, ref slot, .. } = delivery;
        let recent = self.recent_renders.as_ref().and_then(|renders| renders.take(delivery.id, inputs));
        let recent = recent.filter(|_| delivery.new_address.is_none());
        let mut inputs = RenderInputs::from_stored(inputs)
            .map_err(|_| MessageRenderError::Permanent("its stored content cannot be read".into()))?;
        inputs.apply_new_address(delivery);
        if channel == ChannelKind::Email {
            self.load_attachments(notification, &mut inputs).await?;
        }
        let has_erased_actor = match (&mut inputs.people, &self.vault) {
            (Some(people), Some(vault)) => {
                Box::pin(vault.open_actors(&mut people.actors)).await.map_err(MessageRenderError::Store)?
            }
            _ => false,
        };
        let (mut hash, mut message) = match &inputs.code {
            // The one case in which a copy may differ from an earlier one, so it must not be parked as changed.
            None if has_erased_actor => (delivery.content_hash.clone(), self.render_message(&inputs, delivery).await?),
            None => match recent {
                Some(HashedMessage { message, hash }) => (hash, message),
                None => self.render_message(&inputs, delivery).await.map(|message| (hash(&message), message))?,
            },
            Some(sealed_code) => {
                let code_digits: Option<String> =
                    self.vault.as_ref().and_then(|vault| vault.open_token(notification.0, sealed_code));
                // Retryable: another node may already have the decryption key.
                let code_digits = code_digits.ok_or_else(|| {
                    MessageRenderError::Store(StoreError::Corrupt(
                        "no configured key can decrypt the login code".into(),
                    ))
                })?;
                let inputs_with_code = |code_digits: &str| {
                    inputs.clone().with_code(code_digits).ok_or_else(|| {
                        MessageRenderError::Permanent("its login code cannot be inserted into the content".into())
                    })
                };
                // Hash the message with a placeholder code: the hash is stored, and the real code could be brute-forced
                // from it.
                let placeholder_message =
                    self.render_message(&inputs_with_code(&"0".repeat(code_digits.len()))?, delivery).await?;
                (hash(&placeholder_message), self.render_message(&inputs_with_code(&code_digits)?, delivery).await?)
            }
        };
        if let (Some(tracking), Some(sealer), RenderedContent::Email(email)) =
            (&inputs.tracking, &self.link_sealer, &mut message)
            && !sealer.track(email, tracking, delivery.id)
        {
            // The key was removed, so its links would not work. The hash keeps this from following a tracked copy.
            hash = hash_with_settings(&hash, Some("untracked".into()));
        }
        let address = inputs.to.address(channel, slot).map(|address| Address(address.to_owned()));
        let address = address.ok_or_else(|| MessageRenderError::Permanent("its address is no longer stored".into()))?;
        Ok(RenderedMessage { address, hash, message })
    }

    async fn fill_badge(
        &self,
        notification: &Notification,
        delivery: &Delivery,
        payload: &str,
    ) -> Result<String, MessageRenderError> {
        let Some(badges) = &self.badges else { return Ok(payload.to_owned()) };
        let count = badges.fix_count(notification, delivery).await.map_err(MessageRenderError::Store)?;
        let count = count.ok_or(MessageRenderError::Busy { retry_after: INBOX_RECHECK_DELAY })?;
        push::set_badge(payload, delivery.channel, count.into())
            .ok_or_else(|| MessageRenderError::Permanent("its badge cannot be inserted into the content".into()))
    }

    fn planned_device(&self, inputs: &str, slot: &str) -> Option<PlannedDevice> {
        let device_id = slot.strip_prefix(DEVICE_SLOT_PREFIX)?;
        let (recipient, DeviceSummary { app, environment, activity, push_type, requires_app, .. }) =
            RenderInputs::json_device(inputs, slot)?;
        let device = DeviceRef { recipient: recipient?, device: device_id.to_owned() };
        Some(PlannedDevice { device, app, environment, activity, push_type, requires_app })
    }

    fn contains_login_code(&self, inputs: &str) -> bool {
        RenderInputs::json_has_code(inputs)
    }

    fn time_zone(&self, inputs: &str) -> Option<String> {
        RenderInputs::json_time_zone(inputs)
    }

    fn follow_profile(&self, delivery: &Delivery, inputs: &str, profile: &Profile) -> Option<AddressChange> {
        let channel = delivery.channel;
        let current =
            if channel.uses_phone() { profile_phone(profile)? } else { profile_email(profile)?.email.clone() };
        let hash = address::hash(self.secret.as_ref()?, channel, &current.0);
        let mask = address::mask(channel, &current);
        let link_token = match &delivery.new_address {
            // A resend must have the same links.
            Some(followed) if hash == delivery.address_hash => followed.link_token.clone(),
            _ => self.link_sealer.as_ref().and_then(|sealer| {
                let token = RenderInputs::from_stored(inputs).ok()?.links?.tokens.remove(&delivery.slot)?;
                sealer.readdress(&token, LinkedAddress { channel, hash: hash.clone(), mask: mask.clone() }, &current.0)
            }),
        };
        Some(AddressChange {
            new_address: NewAddress { address: Some(current.0), link_token },
            address_hash: hash,
            address_mask: mask,
            content_hash: delivery.content_hash.clone(),
            lane: delivery.lane.clone(),
        })
    }

    fn phone_hashes(&self, delivery: &Delivery, inputs: &str) -> Vec<String> {
        self.secret.as_ref().map(|secret| phone::delivery_hashes(secret, delivery, inputs)).unwrap_or_default()
    }

    fn device_app_and_environment(&self, inputs: &str, slot: &str) -> Option<(Option<String>, Option<String>)> {
        if !slot.starts_with("device") {
            return None;
        }
        let (_, DeviceSummary { app, environment, .. }) = RenderInputs::json_device(inputs, slot)?;
        Some((app, environment))
    }
}

impl Templates {
    async fn render_message(
        &self,
        inputs: &RenderInputs,
        delivery: &Delivery,
    ) -> Result<RenderedContent, MessageRenderError> {
        let Delivery { tenant, channel, slot, lane, .. } = delivery;
        let requester = Requester { tenant, purpose: Purpose::Delivery, is_urgent: lane.priority == Priority::High };
        let with_text =
            self.add_text_part(requester, inputs, *channel == ChannelKind::Email).await.map_err(to_message_error)?;
        let inputs = with_text.as_deref().unwrap_or(inputs);
        let catalog = match (&self.stored_templates, inputs.source.template_ref()) {
            (Some(stored_templates), Some(template)) => {
                let catalog =
                    stored_templates.frozen(tenant, &template.version).await.map_err(MessageRenderError::Store)?;
                catalog.ok_or_else(|| missing_version_error(template))?
            }
            _ => self.catalog(),
        };
        match catalog.render_for(requester, inputs, *channel, slot).await {
            Err(problem) if problem.kind == RenderErrorKind::UnknownVersion => {
                self.load_frozen_template(&catalog, inputs).await?;
                catalog.render_for(requester, inputs, *channel, slot).await
            }
            result => result,
        }
        .map_err(to_message_error)
    }

    async fn add_text_part(
        &self,
        requester: Requester<'_>,
        inputs: &RenderInputs,
        has_email: bool,
    ) -> Result<Option<Box<RenderInputs>>, RenderError> {
        match self.stored_templates.as_ref().filter(|_| has_email) {
            Some(stored_templates) => plain::add_text_part(stored_templates.sandbox(), requester, inputs).await,
            None => Ok(None),
        }
    }

    /// Loads the separately stored attachment contents into `inputs`. Missing ones are left out, which makes rendering
    /// the email fail.
    async fn load_attachments(
        &self,
        notification: NotificationId,
        inputs: &mut RenderInputs,
    ) -> Result<(), MessageRenderError> {
        let attachment_ids = inputs.detached_content_ids();
        if attachment_ids.is_empty() {
            return Ok(());
        }
        let contents = self
            .deliveries
            .get_attachments(notification, attachment_ids.clone())
            .await
            .map_err(MessageRenderError::Store)?;
        inputs.reattach_contents(
            &attachment_ids.into_iter().zip(contents).filter_map(|(id, contents)| Some((id, contents?))).collect(),
        );
        Ok(())
    }

    /// Imports the template version that the notification is pinned to from the store into `catalog`.
    async fn load_frozen_template(
        &self,
        catalog: &TemplateCatalog,
        inputs: &RenderInputs,
    ) -> Result<(), MessageRenderError> {
        let ContentSource::Template { template, .. } = &inputs.source else { return Ok(()) };
        let stored_template =
            self.installation.get_template(&template.version).await.map_err(MessageRenderError::Store)?;
        let missing_error = || missing_version_error(template);
        let stored_template = stored_template.ok_or_else(missing_error)?;
        match catalog.import(&stored_template) {
            Ok(_) => Ok(()),
            Err(TemplateImportError::Retryable(error)) => Err(MessageRenderError::Store(error)),
            Err(TemplateImportError::Invalid(_)) => Err(missing_error()),
        }
    }
}

fn to_message_error(problem: RenderError) -> MessageRenderError {
    match (problem.kind, problem.retry_after) {
        (_, Some(retry_after)) => MessageRenderError::Busy { retry_after },
        // Treated like a template that is temporarily unavailable: the delivery waits.
        (RenderErrorKind::TimedOut, _) => {
            MessageRenderError::Store(StoreError::Unavailable(problem.to_string().into()))
        }
        _ => MessageRenderError::Permanent(problem.to_string()),
    }
}

fn missing_version_error(template: &TemplateRef) -> MessageRenderError {
    MessageRenderError::Permanent(format!("{}: its frozen version is no longer stored", template.name))
}

#[async_trait]
impl ContentCheck for Templates {
    fn pin_template(&self, template: &str, locale: Option<&str>) -> Result<TemplateRef, FieldProblem> {
        self.catalog().freeze(template, locale).map_err(|problem| FieldProblem {
            render_error: Some(problem.kind),
            ..FieldProblem::new("/template", problem.to_string())
        })
    }

    fn template_uses_links(&self, template: &TemplateRef) -> bool {
        self.catalog().uses_recipient_links(&template.version)
    }

    fn is_built_in(&self, template: &TemplateRef) -> bool {
        self.catalog().is_built_in_version(&template.version)
    }

    fn people_used(&self, template: &TemplateRef) -> PeopleUsed {
        self.catalog().people_used(&template.version)
    }

    fn steps_read(&self, template: &str) -> BTreeSet<String> {
        self.catalog().steps_read(template)
    }

    fn variables_read(&self, template: &str) -> BTreeSet<String> {
        self.catalog().variables_read(template)
    }

    fn template_lacks_unsubscribe(&self, template: &str) -> bool {
        self.catalog().lacks_unsubscribe(template)
    }

    fn template_lacks_channel(&self, template: &str, channel: ChannelKind) -> bool {
        self.catalog().template_lacks_channel(template, channel)
    }

    async fn render_and_hash(
        &self,
        requester: Requester<'_>,
        inputs: &RenderInputs,
        slots: &[AddressSlot],
        inspect: InspectMessage<'_>,
    ) -> Result<Vec<String>, Vec<FieldProblem>> {
        let mut hashes = Vec::with_capacity(slots.len());
        let mut hash_and_inspect = |index: usize, message: RenderedContent| {
            hashes.push(hash(&message));
            inspect(index, message);
        };
        self.render_slots(requester, inputs, slots, &mut hash_and_inspect).await?;
        Ok(hashes)
    }

    async fn render_slots(
        &self,
        requester: Requester<'_>,
        inputs: &RenderInputs,
        slots: &[AddressSlot],
        inspect: InspectMessage<'_>,
    ) -> Result<(), Vec<FieldProblem>> {
        let has_email = slots.iter().any(|slot| slot.channel == ChannelKind::Email);
        let with_text = self.add_text_part(requester, inputs, has_email).await;
        let with_text = with_text.map_err(|problem| vec![to_field_problem(inputs, problem.at_pointer("/html"))])?;
        let inputs = with_text.as_deref().unwrap_or(inputs);
        let catalog = self.catalog();
        let mut problems = Vec::new();
        for (index, slot) in slots.iter().enumerate() {
            match catalog.render(inputs, slot.channel, &slot.name) {
                Ok(message) => inspect(index, message),
                Err(problem) => problems.push(to_field_problem(inputs, problem)),
            }
        }
        problems.dedup();
        if problems.is_empty() { Ok(()) } else { Err(problems) }
    }
}

/// Converts a render problem into a field error that points at the relevant part of the request.
fn to_field_problem(inputs: &RenderInputs, render_error: RenderError) -> FieldProblem {
    let inner_pointer = render_error.pointer.clone().unwrap_or_default();
    let pointer = match &inputs.source {
        ContentSource::Template { .. } if render_error.pointer.is_some() => {
            person_pointer(format!("/data{inner_pointer}"))
        }
        ContentSource::Template { .. } => "/template".into(),
        ContentSource::Inline(_) => format!("/content{inner_pointer}"),
    };
    FieldProblem {
        timed_out: render_error.kind == RenderErrorKind::TimedOut,
        render_error: Some(render_error.kind),
        missing_variable: render_error.missing_variable.clone(),
        ..FieldProblem::new(pointer, render_error.to_string())
    }
}
