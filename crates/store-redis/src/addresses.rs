//! The index of profiles by address. `lua/address_index.lua` describes its format.

use std::collections::BTreeMap;

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::{HolderPage, MAX_RECIPIENT_PAGE_SIZE};
use futures::future::try_join_all;

use crate::client::{ScriptCall, WaitFor};
use crate::codec::layout::NAME_DIGEST_LEN;
use crate::codec::{Result, corrupt};
use crate::keys::hash_owner;
use crate::replies;
use crate::store::{RedisStore, decimal_arg};
use crate::tokens::recipient_digest;

/// On a single server, this many shards share a search. Redis serves nobody else during it.
const MAX_SHARDS_PER_CALL: usize = 4;

/// Builds a term's page from the members that all shards returned for it.
fn to_page(mut members: Vec<Vec<u8>>) -> Result<HolderPage> {
    members.sort_unstable();
    let mut page = HolderPage::default();
    for (count, member) in (1..=MAX_RECIPIENT_PAGE_SIZE).zip(members) {
        let (digest, name) = member.split_at_checked(NAME_DIGEST_LEN).ok_or_else(|| corrupt("a script reply"))?;
        if !name.is_empty() {
            page.recipients.push(String::from_utf8(name.to_vec()).map_err(|_| corrupt("a recipient's name"))?);
        }
        page.next_cursor = (count == MAX_RECIPIENT_PAGE_SIZE).then(|| belfry_domain::hex(digest));
    }
    Ok(page)
}

impl RedisStore {
    /// Returns a page for each term. Pages are in the order of the recipients' digests, so a cursor stays valid with
    /// another shard count.
    pub(super) async fn address_holders(
        &self,
        owner: &Owner,
        terms: &[String],
        after: Option<&str>,
    ) -> Result<Vec<HolderPage>> {
        let after: Vec<u8> = after.and_then(belfry_domain::decode_hex).unwrap_or_default();
        let mut args = vec![b"find".to_vec(), after, decimal_arg(MAX_RECIPIENT_PAGE_SIZE)];
        args.extend(terms.iter().map(|term| term.as_bytes().to_vec()));
        let owner_hash = hash_owner(owner);
        let lists = Vec::from_iter(
            (0..self.key_names.shard_count()).map(|shard| self.key_names.recipients(shard, &owner_hash)),
        );
        let shards_per_call = if self.client.is_cluster() { 1 } else { MAX_SHARDS_PER_CALL };
        let calls = lists
            .chunks(shards_per_call)
            .map(|lists| self.run_addresses_script(lists.to_vec(), args.clone(), WaitFor::Executed));
        let mut members_by_term: Vec<Vec<Vec<u8>>> = vec![Vec::new(); terms.len()];
        for reply in try_join_all(calls).await? {
            for (members, found) in members_by_term.iter_mut().zip(reply.split(Vec::is_empty)) {
                members.extend_from_slice(found);
            }
        }
        members_by_term.into_iter().map(to_page).collect()
    }

    pub(super) async fn backfill_addresses(&self, owner: &Owner, recipients: &[String]) -> Result<()> {
        let mut by_shard = BTreeMap::<_, Vec<_>>::new();
        for recipient in recipients {
            let digest = recipient_digest(owner, recipient);
            by_shard
                .entry(self.key_names.shard_of_digest(&digest))
                .or_default()
                .push(self.key_names.recipient(&digest));
        }
        let add = |keys| self.run_addresses_script(keys, vec![b"add".to_vec()], WaitFor::Durable);
        try_join_all(by_shard.into_values().map(add)).await.map(drop)
    }

    async fn run_addresses_script(
        &self,
        keys: Vec<Vec<u8>>,
        args: Vec<Vec<u8>>,
        wait_for: WaitFor,
    ) -> Result<Vec<Vec<u8>>> {
        self.ensure_same_installation()?;
        let call = ScriptCall { script: &self.scripts.addresses, keys, args, wait_for, generation: None };
        replies::into_list(self.client.run(call).await?)?.into_iter().map(replies::into_bytes).collect()
    }
}
