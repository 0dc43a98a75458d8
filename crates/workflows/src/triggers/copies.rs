//! A trigger's Cc and Bcc addresses. The trigger is listed under a keyed hash of each, and of each guest's phone
//! number, so that an erasure finds it.

use std::collections::BTreeSet;

use belfry_accept::submission::MAX_DELIVERIES;
use belfry_core::facts::Fact;
use belfry_core::ports::deliveries::Owner;
use belfry_core::records::{Change, Index, Result, contention_error};
use belfry_core::store_deadline;
use belfry_domain::workflow::{SendStep, TriggerId, Workflow};
use belfry_domain::{ChannelKind, Key, UnixMs};
use belfry_request::address;
use belfry_request::fields::FieldProblem;
use belfry_request::recipient::mailbox;
use belfry_request::rules::{self, Reader, Rule};
use belfry_request::schema::Kind;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::accept::Triggers;
use super::email_steps::{email_classes, may_send_email};
use super::erasure::TriggerErasure;
use super::record::{TriggerContent, TriggerState, content_key};
use super::request::TriggerRequest;
use crate::lists::{List, MAX_PAGE_SIZE, list_keys};

/// Limit on Cc and Bcc together. The recipient's own address is one more delivery.
const MAX_COPIES: usize = MAX_DELIVERIES - 1;

/// An address in a request's `cc` or `bcc`.
pub struct CopyAddress {
    /// As the caller wrote it, with any display name.
    pub text: String,
    email: String,
}

/// Reads a trigger's `cc` or `bcc`.
pub fn copy_list<'a>() -> Rule<impl Reader<'a, Vec<CopyAddress>>> {
    let item = rules::custom(Kind::String, |node, problems| {
        let email = mailbox().read(node, problems)?.email.0;
        Some(CopyAddress { text: node.text()?.to_owned(), email })
    });
    rules::list(MAX_COPIES, item.doc_bounds(..=512))
}

#[derive(Clone, Serialize, Deserialize)]
struct StoredCopy {
    address: String,
    /// The key of [`List::triggers_with_copy`] for the address.
    list: Key,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Copies {
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    cc: Vec<StoredCopy>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    bcc: Vec<StoredCopy>,
    /// The workflow's classes whose own channels include email.
    email_classes: BTreeSet<String>,
}

impl Copies {
    fn fields(&self) -> impl Iterator<Item = (&'static str, &Vec<StoredCopy>)> {
        [("cc", &self.cc), ("bcc", &self.bcc)].into_iter().filter(|(_, copies)| !copies.is_empty())
    }

    /// Returns the name of a request field that has copies.
    pub fn field_name(&self) -> Option<&'static str> {
        self.fields().next().map(|(name, _)| name)
    }

    fn lists(&self) -> impl Iterator<Item = Key> {
        self.cc.iter().chain(&self.bcc).map(|copy| copy.list)
    }

    /// Is equal for the same addresses, whatever their order, letter case and display names.
    pub fn identity(&self) -> [BTreeSet<Key>; 2] {
        [&self.cc, &self.bcc].map(|copies| copies.iter().map(|copy| copy.list).collect())
    }

    /// Returns the names and JSON texts of the members of `content`, for a step's request on `channels`.
    pub fn members_for(&self, send: &SendStep, channels: &[&String]) -> Vec<(&'static str, String)> {
        let fields = self.fields().filter(|_| may_send_email(&self.email_classes, send, channels));
        let to_json = |copies: &[StoredCopy]| json!(Vec::from_iter(copies.iter().map(|copy| &copy.address)));
        fields.map(|(name, copies)| (name, to_json(copies).to_string())).collect()
    }

    /// Returns the copies without the address that has this `list`, or `None` if no other is left.
    fn without(mut self, list: Key) -> Option<Self> {
        self.cc.retain(|copy| copy.list != list);
        self.bcc.retain(|copy| copy.list != list);
        self.field_name().is_some().then_some(self)
    }
}

impl TriggerContent {
    pub fn address_lists(&self) -> BTreeSet<Key> {
        let phones = self.guests.values().filter_map(|guest| guest.phone_list);
        self.copies.iter().flat_map(Copies::lists).chain(phones).collect()
    }
}

impl Triggers {
    /// Returns the request's copies. Refuses those that would be sent once per recipient, or never.
    pub(super) fn plan_copies(
        &self,
        owner: &Owner,
        request: &TriggerRequest,
        workflow: &Workflow,
    ) -> std::result::Result<Option<Copies>, FieldProblem> {
        if request.cc.is_empty() && request.bcc.is_empty() {
            return Ok(None);
        }
        let refuse = |detail: &str| Err(FieldProblem::new(if request.cc.is_empty() { "/bcc" } else { "/cc" }, detail));
        if request.audience.only_recipient().is_none() {
            return refuse("needs exactly one recipient and no topic, because each recipient's email would be copied");
        }
        if request.cc.len() + request.bcc.len() > MAX_COPIES {
            return refuse(&format!("`cc` and `bcc` together must have at most {MAX_COPIES} addresses"));
        }
        let email_classes = email_classes(&(self.policy)(), workflow);
        if !workflow.sends().any(|(_, send)| may_send_email(&email_classes, send, &send.channels)) {
            return refuse("applies only to email, which no step of the workflow uses");
        }
        let to_stored = |copy: &CopyAddress| {
            let hash = address::hash(&self.secret, ChannelKind::Email, &copy.email);
            StoredCopy { address: copy.text.clone(), list: List::triggers_with_copy(owner, &hash).key }
        };
        let cc = request.cc.iter().map(to_stored).collect();
        let bcc = request.bcc.iter().map(to_stored).collect();
        Ok(Some(Copies { cc, bcc, email_classes }))
    }
}

impl TriggerErasure {
    pub(crate) async fn find_guests_by_phone(&self, owner: &Owner, hash: &str) -> Result<BTreeSet<String>> {
        let list = List::triggers_with_copy(owner, hash);
        let mut ids = BTreeSet::new();
        let mut after = None;
        loop {
            let page = list_keys(&self.records, list, after, MAX_PAGE_SIZE).await?;
            let content_keys = page.items.into_iter().map(|key| content_key(TriggerId(key))).collect();
            for content in self.records.get_all::<TriggerContent>(content_keys).await? {
                let guests = content.value.guests.into_iter();
                ids.extend(guests.filter(|(_, guest)| guest.phone_list == Some(list.key)).map(|(id, _)| id));
            }
            after = page.next_cursor;
            if after.is_none() {
                return Ok(ids);
            }
            store_deadline::renew();
        }
    }

    /// Removes the addresses with these hashes from the Cc, the Bcc and the guests of every trigger. The triggers go on
    /// without them.
    pub(crate) async fn erase_copies(&self, owner: &Owner, address_hashes: &[String]) -> Result<()> {
        for hash in address_hashes {
            let list = List::triggers_with_copy(owner, hash);
            if !list_keys(&self.records, list, None, 1).await?.items.is_empty() {
                self.records.remember(|| Fact::CopyErased { list: list.key, at: self.clock.now() }).await?;
                self.erase_copy(list.key, None).await?;
            }
        }
        Ok(())
    }

    /// Removes the address that has this `list` from its triggers, or only from those accepted by `accepted_by`.
    pub(crate) async fn erase_copy(&self, list: Key, accepted_by: Option<UnixMs>) -> Result<()> {
        let mut after = None;
        loop {
            let page = list_keys(&self.records, List::across_partitions(list), after, MAX_PAGE_SIZE).await?;
            let mut states = self.records.get_all::<TriggerState>(page.items).await?;
            states.retain(|state| accepted_by.is_none_or(|at| state.value.created_at <= at));
            let content_keys = states.iter().map(|state| content_key(TriggerId(state.key))).collect();
            let contents = self.records.get_each::<TriggerContent>(content_keys).await;
            let mut changes = Vec::new();
            for (mut state, content) in states.into_iter().zip(contents) {
                let Some(mut content) = content? else { continue };
                state.value.lists.retain(|key| *key != list);
                content.value.copies = content.value.copies.take().and_then(|copies| copies.without(list));
                for guest in content.value.guests.values_mut().filter(|guest| guest.phone_list == Some(list)) {
                    guest.patch.forget_phone();
                    guest.phone_list = None;
                }
                let mut change = Change::default();
                self.trigger_records.put_trigger(&mut change, &mut state);
                self.records.put(&mut change, &mut content, None, |_| Index::default());
                changes.push(change);
            }
            if !self.records.commit_all(changes).await? {
                return Err(contention_error());
            }
            after = page.next_cursor;
            if after.is_none() {
                return Ok(());
            }
            store_deadline::renew();
        }
    }
}
