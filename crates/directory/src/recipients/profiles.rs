//! Writes profiles. A merge is planned first, which validates it against the stored profile and fixes its time. The plan
//! can then be applied at any later time, and any number of times.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::loss_gate::ServerPin;
use belfry_core::person::Identity;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, Owner};
use belfry_core::ports::recipients::{MAX_ATTRIBUTES, MAX_ATTRIBUTES_BYTES, Profile, ProfileSwap, Recipient};
use belfry_core::records::{MAX_WRITE_ATTEMPTS, Result, contention_error};
use belfry_core::store_deadline;
use belfry_domain::UnixMs;
use belfry_domain::notification::is_guest;
use belfry_request::fields::FieldProblem;
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};

use super::patch::{ALL_FIELDS, DELETED, ProfilePatch};
use super::request::InlineRecipient;
use super::{RecipientService, Upserted};

/// Triggers that repeat a stored value rewrite the profile at most this often.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(1);

/// A merge that has yet to be applied. The serde names are the stored format.
#[derive(Clone, Serialize, Deserialize)]
pub struct ProfileWrite {
    pub id: String,
    patch: ProfilePatch,
    /// The request's further patches of this person, if their sequences differ.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    later_patches: Vec<ProfilePatch>,
    at: UnixMs,
    /// Whether the recipient did not exist. One who did and has been deleted since is not created again.
    pub is_new: bool,
}

impl ProfileWrite {
    fn patches(&self) -> impl Iterator<Item = &ProfilePatch> {
        [&self.patch].into_iter().chain(&self.later_patches)
    }

    /// Returns what the request says of a guest, if that is more than their address.
    #[must_use]
    pub fn guest_description(&self) -> Option<&ProfilePatch> {
        self.patches().last().filter(|patch| is_guest(&self.id) && patch.email().is_some() && patch.describes_guest())
    }

    #[must_use]
    pub fn has_sequence(&self) -> bool {
        self.patches().any(|patch| patch.sequence.is_some())
    }

    fn is_empty(&self) -> bool {
        self.patches().all(ProfilePatch::is_empty)
    }

    fn precedes_deletion(&self, profile: &Profile) -> bool {
        self.patches().all(|patch| patch.precedes_deletion(profile))
    }

    /// Starts a write, whose time and `is_new` are set once the profile is read.
    fn new(id: String, patch: ProfilePatch) -> Self {
        Self { id, patch, later_patches: Vec::new(), at: UnixMs(0), is_new: false }
    }

    fn add_patch(&mut self, patch: ProfilePatch) {
        let last = self.later_patches.last_mut().unwrap_or(&mut self.patch);
        let is_other_guest = is_guest(&self.id) && patch.name().is_some() && patch.name() != last.name();
        if last.is_empty() || is_other_guest {
            *last = patch;
        } else if last.sequence == patch.sequence || patch.is_empty() {
            last.extend(patch);
        } else {
            self.later_patches.push(patch);
        }
    }
}

pub struct PlannedMerge {
    pub write: ProfileWrite,
    pub is_change: bool,
    /// Whether it changes or removes a stored email address or phone number.
    pub replaces_address: bool,
    /// Whether the write should be applied even without a change, so that an older write that is still pending yields to it.
    pub renews_times: bool,
    /// Whether the write is older than a deletion of the recipient, and so does nothing.
    pub precedes_deletion: bool,
    /// The recipient after the merge.
    pub merged: Recipient,
}

struct MergeBase {
    stored: Option<Recipient>,
    /// The stored or empty profile, with the sequence of a deleted one.
    base: Profile,
}

/// The merges of one request, or why it is refused.
pub type MergePlan = std::result::Result<Vec<PlannedMerge>, Vec<FieldProblem>>;

impl RecipientService {
    /// Creates or replaces a profile.
    pub async fn replace_profile(
        &self,
        owner: &Owner,
        id: &str,
        fields: &ProfilePatch,
    ) -> Result<std::result::Result<Upserted<Recipient>, Vec<FieldProblem>>> {
        if fields.sequence.is_none() {
            let stored = self.read_for_write(owner, &[id.to_owned()]).await?.pop().flatten();
            if stored.as_ref().is_none_or(|stored| stored.profile.sequences.is_empty()) {
                return self.overwrite_profile(owner, id, fields, stored).await.map(Ok);
            }
        }
        // A merge keeps the sequences, and the fields that have higher ones.
        let person = InlineRecipient { id: id.to_owned(), patch: fields.as_replacement() };
        let plan = self.merge_profiles(owner, vec![(String::new(), person)]).await?;
        Ok(plan.map(|mut merges| {
            let PlannedMerge { write, merged, .. } = merges.remove(0);
            Upserted { value: merged, is_new: write.is_new }
        }))
    }

    async fn overwrite_profile(
        &self,
        owner: &Owner,
        id: &str,
        fields: &ProfilePatch,
        stored: Option<Recipient>,
    ) -> Result<Upserted<Recipient>> {
        let is_new = stored.is_none();
        let stored = stored.unwrap_or_default();
        let at = self.next_write_time(&stored.profile);
        let write = ProfileWrite { at, is_new, ..ProfileWrite::new(id.to_owned(), fields.clone()) };
        let mut profile = self.merge(owner, &write, Profile::default())?;
        profile.written_at = [(ALL_FIELDS.to_owned(), write.at)].into();
        profile.note_address_ages(&stored.profile, self.platform.clock.now());
        let change = ProfileSwap { recipient: write.id, expected: stored.profile, new: profile };
        let reused = self.prepare_address_changes(owner, std::slice::from_ref(&change)).await?;
        self.store.put_profile(owner, id, &change.new).await?;
        self.preferences.detach_reused_ids(owner, &reused).await?;
        Ok(Upserted { value: Recipient { profile: change.new, ..stored }, is_new })
    }

    /// Plans one merge per distinct person, without writing. Each person comes with their JSON pointer in the request.
    /// With `as_of`, fields that were written since then keep their values.
    pub async fn plan_merges(
        &self,
        owner: &Owner,
        people: Vec<(String, InlineRecipient)>,
        as_of: Option<UnixMs>,
    ) -> Result<MergePlan> {
        let mut by_id: BTreeMap<String, (String, ProfileWrite)> = BTreeMap::new();
        for (pointer, InlineRecipient { id, patch }) in people {
            let empty_write = || (pointer, ProfileWrite::new(id.clone(), ProfilePatch::default()));
            by_id.entry(id.clone()).or_insert_with(empty_write).1.add_patch(patch);
        }
        let (pointers, writes): (Vec<_>, Vec<_>) = by_id.into_values().unzip();
        let pin = self.platform.loss_gate.pin_servers();
        let bases = self.read_for_merge(owner, &writes).await?;
        // Because of a stored profile, a write may be dropped as no change, and does not create the recipient.
        let updates = writes.iter().zip(&bases).filter(|(write, read)| read.stored.is_some() && !write.is_empty());
        self.confirm_reads(pin, owner, &Vec::from_iter(updates.map(|(write, _)| write.id.as_str()))).await?;
        let mut merges = Vec::new();
        let mut problems = Vec::new();
        for ((pointer, mut write), MergeBase { stored, base }) in pointers.into_iter().zip(writes).zip(bases) {
            let precedes_deletion = write.precedes_deletion(&base);
            write.is_new = stored.is_none() && !precedes_deletion;
            write.at = as_of.unwrap_or_else(|| self.next_write_time(&base));
            for patch in [&mut write.patch].into_iter().chain(&mut write.later_patches) {
                patch.yield_to_writes_after(&base, write.at);
                if patch.is_first_name_only {
                    let identity = self.platform.vault.open_identity(owner, &write.id, &base);
                    let identity = identity.map(Some).or_else(StoreError::absent_if_missing_key)?;
                    patch.yield_to_full_name(&identity.and_then(|identity| identity.name).unwrap_or_default());
                }
            }
            let Recipient { profile: old, devices } = stored.unwrap_or_default();
            let profile = self.merge(owner, &write, base)?;
            if let Some(detail) = attributes_error(&profile) {
                problems.push(FieldProblem::new(format!("{pointer}/attributes"), detail));
            }
            let is_renewal_due = !write.is_new
                && profile.written_at.iter().any(|(field, at)| {
                    let previous = old.written_at.get(field).max(old.written_at.get(ALL_FIELDS));
                    previous.is_none_or(|previous| *at >= previous.plus(RENEWAL_INTERVAL))
                });
            let renews_times = !precedes_deletion && (is_renewal_due || profile.sequences != old.sequences);
            let email_of = |profile: &Profile| profile.email.as_ref().map(|mailbox| mailbox.email.0.to_lowercase());
            let replaces_address = old.email.is_some() && email_of(&old) != email_of(&profile)
                || old.phone.is_some() && old.phone != profile.phone;
            let is_change = profile
                != Profile { written_at: profile.written_at.clone(), sequences: profile.sequences.clone(), ..old };
            let merged = Recipient { profile, devices };
            merges.push(PlannedMerge { write, is_change, replaces_address, renews_times, precedes_deletion, merged });
        }
        Ok(if problems.is_empty() { Ok(merges) } else { Err(problems) })
    }

    /// Applies planned merges, each atomically. They are durable on return. Their addresses count as added at
    /// `added_at`.
    pub async fn write_profiles(&self, owner: &Owner, mut writes: Vec<ProfileWrite>, added_at: UnixMs) -> Result<()> {
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let pin = self.platform.loss_gate.pin_servers();
            let bases = self.read_for_merge(owner, &writes).await?;
            // A profile that is missing on a primary that is cut off may exist on its successor.
            let deleted = writes.iter().zip(&bases).filter(|(write, read)| read.stored.is_none() && !write.is_new);
            self.confirm_reads(pin, owner, &Vec::from_iter(deleted.map(|(write, _)| write.id.as_str()))).await?;
            let mut attempted = Vec::new();
            let mut swaps = Vec::new();
            for (write, MergeBase { stored, base }) in writes.into_iter().zip(bases) {
                if stored.is_none() && !write.is_new || write.precedes_deletion(&base) {
                    continue;
                }
                let expected = stored.unwrap_or_default().profile;
                let mut new = self.merge(owner, &write, base)?;
                if attributes_error(&new).is_some() {
                    // Another write has taken the room since the merge was planned.
                    new.attributes.retain(|name, _| expected.attributes.contains_key(name));
                }
                new.note_address_ages(&expected, added_at);
                swaps.push(ProfileSwap { recipient: write.id.clone(), expected, new });
                attempted.push(write);
            }
            let reused = self.prepare_address_changes(owner, &swaps).await?;
            let results = self.store.swap_profiles(owner, swaps).await?;
            self.preferences.detach_reused_ids(owner, &reused).await?;
            writes =
                attempted.into_iter().zip(results).filter(|(_, is_done)| !is_done).map(|(write, _)| write).collect();
            if writes.is_empty() {
                return Ok(());
            }
        }
        Err(contention_error())
    }

    /// Plans and applies merges.
    pub async fn merge_profiles(&self, owner: &Owner, people: Vec<(String, InlineRecipient)>) -> Result<MergePlan> {
        let plan = self.plan_merges(owner, people, None).await?;
        if let Ok(merges) = &plan {
            let writes = merges.iter().map(|merge| merge.write.clone()).collect();
            self.write_profiles(owner, writes, self.platform.clock.now()).await?;
        }
        Ok(plan)
    }

    /// Returns one result per id, in order.
    pub async fn read_recipients(&self, owner: &Owner, ids: &[String]) -> Result<Vec<Option<Recipient>>> {
        let reads: Vec<_> = ids.chunks(MAX_BATCH_ITEMS).map(|ids| self.store.get_recipients(owner, ids)).collect();
        Ok(try_join_all(reads).await?.into_iter().flatten().collect())
    }

    /// Fails while the profiles may be outdated. A write that kept their old addresses would win over the replay.
    async fn read_for_write(&self, owner: &Owner, ids: &[String]) -> Result<Vec<Option<Recipient>>> {
        let read = self.platform.loss_gate.begin_read();
        let recipients = self.read_recipients(owner, ids).await?;
        if !ids.is_empty() {
            read.verify()?;
        }
        Ok(recipients)
    }

    /// Fails unless a failover would keep what was read of these recipients since `pin` was made.
    async fn confirm_reads(&self, pin: ServerPin<'_>, owner: &Owner, ids: &[&str]) -> Result<()> {
        if !ids.is_empty() {
            pin.confirm(self.store.wait_until_recipients_durable(owner, ids)).await?;
            store_deadline::renew();
        }
        Ok(())
    }

    /// Returns one result per write, in order. Only a profile's first write with a sequence looks for a deleted one's.
    async fn read_for_merge(&self, owner: &Owner, writes: &[ProfileWrite]) -> Result<Vec<MergeBase>> {
        let ids = Vec::from_iter(writes.iter().map(|write| write.id.clone()));
        let to_base = |stored: Option<Recipient>| MergeBase {
            base: stored.as_ref().map(|stored| stored.profile.clone()).unwrap_or_default(),
            stored,
        };
        let mut bases = Vec::from_iter(self.read_for_write(owner, &ids).await?.into_iter().map(to_base));
        let (first_ids, first_profiles): (Vec<_>, Vec<_>) = (writes.iter().zip(&mut bases))
            .filter(|(write, read)| write.has_sequence() && read.base.sequences.is_empty())
            .map(|(write, read)| (&write.id, &mut read.base))
            .unzip();
        for (profile, removals) in first_profiles.into_iter().zip(self.read_removals(owner, &first_ids).await?) {
            profile.sequences.extend(removals.deleted_sequence.map(|sequence| (DELETED.to_owned(), sequence)));
        }
        Ok(bases)
    }

    /// Returns a time after every write of the profile, even if another node's clock is ahead.
    fn next_write_time(&self, profile: &Profile) -> UnixMs {
        profile.written_at.values().map(|at| UnixMs(at.0 + 1)).fold(self.platform.clock.now(), UnixMs::max)
    }

    fn merge(&self, owner: &Owner, write: &ProfileWrite, mut profile: Profile) -> Result<Profile> {
        let vault = &self.platform.vault;
        let written_at = profile.written_at.clone();
        let apply = |profile: &mut Profile, identity: &mut Identity| {
            for patch in write.patches() {
                if !is_guest(&write.id) || !patch.names_other_guest(profile, identity) {
                    patch.apply_after(&written_at, profile, identity, write.at);
                } else if written_at.get("email") < Some(&write.at) {
                    // The stored guest is one person, so that nobody gets another's phone number.
                    patch.as_replacement().apply_after(&written_at, profile, identity, write.at);
                }
            }
        };
        if !write.patches().any(ProfilePatch::touches_identity) && !is_guest(&write.id) {
            apply(&mut profile, &mut Identity::default());
            return Ok(profile);
        }
        let old =
            vault.open_identity(owner, &write.id, &profile).map(Some).or_else(StoreError::absent_if_missing_key)?;
        let mut identity = old.clone().unwrap_or_default();
        apply(&mut profile, &mut identity);
        if old.as_ref() != Some(&identity) {
            profile.identity = vault.seal_identity(owner, &write.id, &identity);
        }
        Ok(profile)
    }
}

fn attributes_error(Profile { attributes, .. }: &Profile) -> Option<String> {
    let count = attributes.len();
    let bytes: usize = attributes.iter().map(|(name, value)| name.len() + value.len()).sum();
    if count > MAX_ATTRIBUTES {
        return Some(format!("must have at most {MAX_ATTRIBUTES} members with the stored ones, got {count}"));
    }
    (bytes > MAX_ATTRIBUTES_BYTES)
        .then(|| format!("must have at most {MAX_ATTRIBUTES_BYTES} bytes with the stored ones, got {bytes}"))
}
