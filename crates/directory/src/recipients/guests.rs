//! People whom a trigger names by email address alone, as an invitation does. They are stored under an id that derives
//! from the address, and are in no audience of stored recipients.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::crypto::secret::Secret;
use belfry_core::ports::deliveries::Owner;
use belfry_core::records::Result;
use belfry_core::store_deadline;
use belfry_domain::notification::GUEST_ID_PREFIX;
pub use belfry_domain::notification::is_guest;
use belfry_domain::{ChannelKind, hex};
use belfry_request::address;
use belfry_request::fields::Problems;
use belfry_request::json::Node;
use belfry_request::object::RequestObject as _;
use belfry_request::recipient::ProfileRequest;
use belfry_request::rules::{self, Reader, Rule};
use belfry_request::schema::{self, Components, Kind, Object, SchemaOrRef, named_schema};
use utoipa::openapi::schema::OneOfBuilder;
use utoipa::openapi::{ObjectBuilder, Type};

use super::RecipientService;
use super::holders::holders_of;
use super::patch::ProfilePatch;
use super::request::{InlineRecipient, id_or_recipient, patch_schema};

/// Starts the ids of the recipients that stand for dashboard users in test triggers.
pub const TEST_RECIPIENT_PREFIX: &str = "belfry-test:";
/// Bounds the work for an address that many profiles share, which names no single person.
const MAX_ADDRESS_HOLDERS: usize = 16;

named_schema!(GuestRecipient = guest_schema);

fn guest_schema(components: &mut Components) -> Object {
    let mut object = patch_schema(components);
    object.description = Some("Someone who has no ID yet, and is left out of broadcasts to stored recipients.".into());
    object.required = vec!["email".into()];
    object
}

fn member_schema(components: &mut Components) -> SchemaOrRef {
    OneOfBuilder::new()
        .item(ObjectBuilder::new().schema_type(Type::String))
        .item(schema::reference::<InlineRecipient>(components))
        .item(schema::reference::<GuestRecipient>(components))
        .into()
}

#[must_use]
pub fn is_test_recipient(id: &str) -> bool {
    id.starts_with(TEST_RECIPIENT_PREFIX)
}

/// Like [`id_or_recipient`], but also reads a profile with `email` and no `id`. Its id is empty until
/// [`InlineRecipient::identify_guest`] is called.
pub fn id_recipient_or_guest<'a>(id: Rule<impl Reader<'a, String>>) -> Rule<impl Reader<'a, InlineRecipient>> {
    let identified = id_or_recipient(id);
    rules::custom(Kind::Custom(member_schema), move |node: &Node<'a>, problems: &mut Problems| {
        // A `null` id is more likely a bug than an invitation.
        if node.member("email").is_none() || node.source().members().any(|(name, _)| name == "id") {
            return identified.read(node, problems);
        }
        ProfileRequest::read_known(node, ProfileRequest::field_names(), problems)?;
        Some(InlineRecipient { id: String::new(), patch: ProfilePatch::from_valid(node) })
    })
}

/// Returns the address in `belfry:guest:ADDRESS`.
fn address_in(id: &str) -> Option<&str> {
    id.strip_prefix(GUEST_ID_PREFIX).filter(|rest| rest.contains('@'))
}

fn bare_address(email: &str) -> String {
    address::parse_stored_mailbox(email).map_or_else(|_| email.to_owned(), |mailbox| mailbox.email.0)
}

/// Returns the id of the guest with this address. It is a keyed hash, because ids are not secret.
fn guest_id(secret: &Secret, tenant: &str, email: &str) -> String {
    let address_hash = address::hash(secret, ChannelKind::Email, &bare_address(email));
    let hash = secret.hash(&[b"guest", tenant.as_bytes(), address_hash.as_bytes()]);
    format!("{GUEST_ID_PREFIX}{}", hex(&hash[..16]))
}

impl InlineRecipient {
    #[must_use]
    pub fn guest_address(&self) -> Option<&str> {
        self.patch.email().filter(|_| is_guest(&self.id))
    }

    /// Gives a person without an id the one of their address.
    pub fn identify_guest(&mut self, secret: &Secret, tenant: &str) {
        if let Some(email) = self.patch.email().filter(|_| self.id.is_empty()) {
            self.id = guest_id(secret, tenant, email);
        }
    }
}

impl RecipientService {
    #[must_use]
    pub fn guest_id(&self, tenant: &str, email: &str) -> String {
        guest_id(&self.platform.secret, tenant, email)
    }

    /// Turns `belfry:guest:ADDRESS` into that guest's id, and returns any other id unchanged.
    #[must_use]
    pub fn resolve_guest(&self, tenant: &str, id: &str) -> String {
        address_in(id).map_or_else(|| id.to_owned(), |email| guest_id(&self.platform.secret, tenant, email))
    }

    /// Resolves each `belfry:guest:ADDRESS`, and adds the recipients who may have taken that guest's place.
    pub async fn expand_guests(&self, owner: &Owner, ids: &BTreeSet<String>) -> Result<BTreeSet<String>> {
        let mut expanded = BTreeSet::new();
        for id in ids {
            expanded.insert(self.resolve_guest(&owner.tenant, id));
            if let Some(email) = address_in(id) {
                expanded.extend(self.find_email_holders(owner, email).await?);
            }
        }
        Ok(expanded)
    }

    /// Returns the first recipients, other than guests, who have this address.
    pub async fn find_email_holders(&self, owner: &Owner, email: &str) -> Result<Vec<String>> {
        let address = bare_address(email);
        let holders = holders_of(&*self.store, owner, &[address.as_str()]).await?;
        store_deadline::renew();
        Ok(holders.into_iter().flatten().filter(|id| !is_guest(id)).take(MAX_ADDRESS_HOLDERS).collect())
    }

    /// Returns `ids` by the id that a guest with their email address has. An address in `inline` overrides a stored one.
    pub async fn index_by_guest_id(
        &self,
        owner: &Owner,
        ids: Vec<String>,
        inline: &[&InlineRecipient],
    ) -> Result<BTreeMap<String, String>> {
        let new_emails =
            BTreeMap::from_iter(inline.iter().filter_map(|person| Some((&person.id, person.patch.email()?))));
        let mut index = BTreeMap::new();
        for (stored, id) in self.read_recipients(owner, &ids).await?.into_iter().zip(ids) {
            let stored_email = stored.and_then(|stored| stored.profile.email).map(|mailbox| mailbox.email.0);
            if let Some(email) = new_emails.get(&id).copied().or(stored_email.as_deref()) {
                index.insert(guest_id(&self.platform.secret, &owner.tenant, email), id);
            }
        }
        Ok(index)
    }
}
