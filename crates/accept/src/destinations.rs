//! Adds a stored recipient's destinations to a request. They are read only once a request of the batch can use them.

use std::collections::BTreeMap;
use std::sync::Arc;

use belfry_core::crypto::vault::Vault;
use belfry_core::destination::DestinationMap;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, Owner};
use belfry_directory::destinations::brand_generations::BrandGenerations;
use belfry_domain::escalation::Escalation;
use belfry_domain::{ChannelKind, Class, UnixMs};
use belfry_request::fields::FieldProblem;
use belfry_request::json::Node;
use belfry_templates::inputs::{Destinations, StoredDestination};
use tokio::sync::OnceCell;

use super::unreadable;

type ByRecipient = BTreeMap<String, Result<Option<DestinationMap>, StoreError>>;

/// The destinations of a batch's recipients, read together on first use.
pub(super) struct LazyDestinations {
    vault: Arc<Vault>,
    owner: Owner,
    recipients: Vec<String>,
    loaded: OnceCell<Result<ByRecipient, StoreError>>,
}

/// Leaves out the destinations that were added after `at`, unless the recipient was unknown then.
#[derive(Clone, Copy)]
pub struct AsOf {
    pub at: UnixMs,
    /// Whether they had a profile or a device. A destination also shows that they were known.
    pub was_known: bool,
}

impl LazyDestinations {
    pub fn new(vault: Arc<Vault>, owner: Owner, recipients: Vec<String>) -> Self {
        Self { vault, owner, recipients, loaded: OnceCell::new() }
    }

    /// Adds the destinations of the channels that the request may use and has no address for.
    pub async fn fill(
        &self,
        to: &mut Destinations,
        request: &Node<'_>,
        class: Option<&Class>,
        escalation: Option<&Escalation>,
        as_of: Option<AsOf>,
    ) -> Result<(), FieldProblem> {
        let channels = channels_to_fill(to, request, class, escalation);
        let Some(recipient) = to.recipient.as_ref().filter(|_| !channels.is_empty()) else { return Ok(()) };
        let loaded = Box::pin(self.loaded.get_or_init(|| self.load())).await;
        let stored = match loaded.as_ref().map_err(|_| unreadable::destinations())?.get(recipient) {
            Some(Ok(Some(stored))) => stored,
            Some(Ok(None)) | None => return Ok(()),
            Some(Err(error)) if let Some(key) = error.missing_key() => return Err(unreadable::destinations_key(key)),
            // Refuse only this request. A retry cannot repair a corrupt record, and would hold up the whole batch.
            Some(Err(StoreError::Corrupt(_))) => {
                return Err(FieldProblem::new("/to/recipient", "has corrupt destinations; delete the recipient"));
            }
            Some(Err(_)) => return Err(unreadable::destinations()),
        };
        let brand = request.member("brand").and_then(Node::text);
        let latest = as_of
            .filter(|as_of| {
                as_of.was_known || stored.values().any(|destination| destination.added_at <= Some(as_of.at))
            })
            .map(|as_of| as_of.at);
        for channel in channels {
            for (id, destination) in stored.iter().filter(|(_, destination)| destination.receives(channel, brand)) {
                let is_too_new = latest.is_some() && destination.added_at > latest;
                if !is_too_new
                    && !to.stored.iter().any(|added| added.channel == channel && added.address == destination.address)
                {
                    to.stored.push(StoredDestination { id: id.clone(), channel, address: destination.address.clone() });
                }
            }
        }
        Ok(())
    }

    async fn load(&self) -> Result<ByRecipient, StoreError> {
        let mut loaded = ByRecipient::new();
        for ids in self.recipients.chunks(MAX_BATCH_ITEMS) {
            let keys = ids.iter().map(|id| self.owner.destinations_key(id)).collect();
            let documents = self.vault.get_each::<DestinationMap>(keys).await;
            loaded.extend(ids.iter().cloned().zip(documents));
        }
        let all = loaded.values().flatten().flatten().flat_map(BTreeMap::values).collect();
        let generations = match BrandGenerations::load(&self.vault, &self.owner, all).await {
            Err(error) if error.missing_key().is_some() => return Ok(self.apply_generations_singly(loaded).await),
            generations => generations?,
        };
        loaded.values_mut().flatten().flatten().for_each(|stored| generations.remove_outdated(stored));
        Ok(loaded)
    }

    /// Reads the brands' generations for each recipient separately, so that one unreadable brand fails only the
    /// recipients who have a destination for it.
    async fn apply_generations_singly(&self, mut loaded: ByRecipient) -> ByRecipient {
        for entry in loaded.values_mut() {
            let Ok(Some(stored)) = entry else { continue };
            match BrandGenerations::load(&self.vault, &self.owner, stored.values().collect()).await {
                Ok(generations) => generations.remove_outdated(stored),
                Err(error) => *entry = Err(error),
            }
        }
        loaded
    }
}

/// Follows the order of [`select_channels`](super::channels::select_channels).
fn channels_to_fill(
    to: &Destinations,
    request: &Node<'_>,
    class: Option<&Class>,
    escalation: Option<&Escalation>,
) -> Vec<ChannelKind> {
    let lacks_address = |channel: &ChannelKind| !to.has_address(*channel);
    let is_needed = |channel: &ChannelKind| channel.has_destinations() && lacks_address(channel);
    match (request.member("channels"), escalation, class) {
        (Some(names), ..) => {
            let names = names.source().items().take(ChannelKind::ALL.len() + 1);
            names.filter_map(|name| name.text()?.parse().ok()).filter(is_needed).collect()
        }
        (None, Some(escalation), _) => escalation.channels().filter(is_needed).collect(),
        (None, None, Some(class)) if class.channels.iter().any(is_needed) => {
            class.channels.iter().copied().take_while(lacks_address).filter(is_needed).collect()
        }
        (None, None, _) => Vec::new(),
    }
}
