//! Search terms: 64-bit hashes of an owner, a field and a value. They are stored, so the hash and the field names must
//! never change. A collision only costs time, because results are checked against the records themselves.
//!
//! Selective filters share one index of these hashes, so a record has entries only for the values that it has.

use std::collections::BTreeMap;

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::search::SearchQuery;
use belfry_core::store_rules::search::{Label, labels_of};
use belfry_domain::delivery::StateName;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{ChannelKind, DeliveryId, sha256_of_parts};

/// The states that are indexed: those that operators search for and few records have.
const INDEXED_STATES: [StateName; 4] = [StateName::Parked, StateName::Unknown, StateName::Failed, StateName::Bounced];

fn hash(parts: &[&[u8]]) -> i64 {
    truncate_to_i64(&sha256_of_parts(&[], parts.iter().copied()))
}

fn truncate_to_i64(bytes: &[u8]) -> i64 {
    bytes.first_chunk::<8>().map_or(0, |chunk| i64::from_be_bytes(*chunk))
}

/// Returns the search key of a delivery id. The id is already a hash, so its first bytes are used as they are.
pub(crate) fn delivery_key(id: DeliveryId) -> i64 {
    truncate_to_i64(id.0.as_bytes())
}

/// Returns the search key of an SMS address. Unlike most keys, it does not depend on the owner.
pub(crate) fn sms_key(address_hash: &str) -> i64 {
    hash(&[b"sms", address_hash.as_bytes()])
}

/// The hashes that the records of one batch are likely to share.
#[derive(Default)]
pub(crate) struct TermCache<'a> {
    /// By tenant and environment.
    owners: BTreeMap<[&'a str; 2], i64>,
    /// By owner, field and value.
    attributes: BTreeMap<(i64, &'a str, &'a str), i64>,
}

impl<'a> TermCache<'a> {
    fn owner(&mut self, tenant: &'a str, environment: &'a str) -> i64 {
        *self.owners.entry([tenant, environment]).or_insert_with(|| Terms::for_owner(tenant, environment).owner)
    }
}

/// The terms that a record has, or that a query requires.
pub(crate) struct Terms {
    pub owner: i64,
    /// Indexed terms. In a query, the most selective comes first.
    pub keys: Vec<i64>,
    /// Unindexed terms that many records share. They only filter the results of an index scan.
    pub attributes: Vec<i64>,
}

impl Terms {
    pub fn of_record<'a>(record: &'a NotificationRecord, cache: &mut TermCache<'a>) -> Self {
        let notification = &record.notification;
        let owner = cache.owner(&notification.tenant, &notification.environment);
        let mut terms = Self { owner, keys: Vec::new(), attributes: Vec::new() };
        for delivery in &record.deliveries {
            terms.keys.push(delivery_key(delivery.id));
            if delivery.channel.uses_phone() {
                terms.keys.push(sms_key(&delivery.address_hash));
            }
            terms.add_key("provider_ref", delivery.provider_ref.as_deref());
            delivery.searchable_addresses().for_each(|hash| terms.add_key("address", Some(hash)));
            terms.add_cached_attribute(cache, "channel", Some(delivery.channel.name()));
            terms.add_cached_attribute(cache, "provider", Some(&delivery.lane.provider));
        }
        terms.add_key("event", notification.event_id.as_deref());
        terms.add_key("trace", notification.trace_id());
        terms.add_key("recipient", notification.recipient.as_deref());
        terms.add_key("reference", notification.reference.as_deref());
        terms.add_key("group", notification.group.as_deref());
        terms.add_state(record.state());
        terms.add_labels(labels_of(notification));
        let template = notification.template.as_ref();
        terms.add_cached_attribute(cache, "class", Some(&notification.class));
        terms.add_cached_attribute(
            cache,
            "workflow",
            notification.workflow.as_ref().map(|origin| origin.name.as_str()),
        );
        terms.add_cached_attribute(cache, "requested_by", notification.requested_by.as_deref());
        terms.add_cached_attribute(cache, "template", template.map(|template| template.name.as_str()));
        terms.add_cached_attribute(cache, "template_version", template.map(|template| template.version.as_str()));
        for list in [&mut terms.keys, &mut terms.attributes] {
            list.sort_unstable();
            list.dedup();
        }
        terms
    }

    /// Has no keys for labels, which older rows lack.
    pub fn of_query(query: &SearchQuery) -> Self {
        let Owner { tenant, environment } = &query.owner;
        let mut terms = Self::for_owner(tenant, environment);
        terms.add_key("provider_ref", query.provider_ref.as_deref());
        terms.add_key("event", query.event_id.as_deref());
        terms.add_key("trace", query.trace_id.as_deref());
        terms.add_key("address", query.address_hash.as_deref());
        terms.add_key("recipient", query.recipient.as_ref().map(|recipient| recipient.name.as_str()));
        terms.add_key("reference", query.reference.as_deref());
        terms.add_key("group", query.group.as_deref());
        if let Some(state) = query.state {
            terms.add_state(state);
        }
        terms.add_attribute("channel", query.channel.map(ChannelKind::name));
        terms.add_attribute("provider", query.provider.as_deref());
        terms.add_attribute("class", query.class.as_deref());
        terms.add_attribute("workflow", query.workflow.as_deref());
        terms.add_attribute("requested_by", query.requested_by.as_deref());
        terms.add_attribute("template", query.template.as_deref());
        terms.add_attribute("template_version", query.template_version.as_deref());
        terms
    }

    /// Returns the attribute that records of this class have.
    pub fn class_attribute(&self, class: &str) -> i64 {
        self.term("class", class)
    }

    pub fn add_labels<'a>(&mut self, labels: impl Iterator<Item = (Label, &'a str)>) {
        for (label, value) in labels {
            let field = match label {
                Label::Workflow => "workflow",
                Label::Template => "template",
                Label::Category => "category",
                Label::Brand => "brand",
            };
            self.add_key(field, Some(value));
        }
    }

    fn for_owner(tenant: &str, environment: &str) -> Self {
        Self { owner: hash(&[tenant.as_bytes(), environment.as_bytes()]), keys: Vec::new(), attributes: Vec::new() }
    }

    fn term(&self, field: &str, value: &str) -> i64 {
        hash(&[&self.owner.to_be_bytes(), field.as_bytes(), value.as_bytes()])
    }

    fn add_key(&mut self, field: &str, value: Option<&str>) {
        let term = value.map(|value| self.term(field, value));
        self.keys.extend(term);
    }

    fn add_attribute(&mut self, field: &str, value: Option<&str>) {
        let term = value.map(|value| self.term(field, value));
        self.attributes.extend(term);
    }

    fn add_cached_attribute<'a>(&mut self, cache: &mut TermCache<'a>, field: &'a str, value: Option<&'a str>) {
        let Some(value) = value else { return };
        let term = *cache.attributes.entry((self.owner, field, value)).or_insert_with(|| self.term(field, value));
        self.attributes.push(term);
    }

    fn add_state(&mut self, state: StateName) {
        if INDEXED_STATES.contains(&state) {
            self.add_key("state", Some(state.name()));
        } else {
            self.add_attribute("state", Some(state.name()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cached_attributes_equal_those_of_a_query() {
        let mut cache = TermCache::default();
        for [tenant, environment, field, value] in [
            ["acme", "live", "class", "receipt"],
            ["acme", "live", "class", "receipt"],
            ["acme", "live", "class", "code"],
            ["acme", "live", "template", "code"],
            ["acme", "test", "template", "code"],
            ["shop", "test", "template", "code"],
        ] {
            let mut terms = Terms::for_owner(tenant, environment);
            assert_eq!(cache.owner(tenant, environment), terms.owner);
            terms.add_cached_attribute(&mut cache, field, Some(value));
            assert_eq!(terms.attributes, [terms.term(field, value)]);
        }
    }

    #[test]
    fn stored_hashes_never_change() {
        let terms = Terms::for_owner("acme", "live");
        assert_eq!(
            [terms.owner, terms.class_attribute("receipt"), sms_key("0a")],
            [-3_627_422_773_685_916_449, 5_046_129_717_620_391_021, 3_935_591_135_006_651_256]
        );
    }
}
