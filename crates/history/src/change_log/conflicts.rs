//! Keeps a lost change from overwriting a newer one that the live store has kept.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::ports::changes::{Change, CompletedErasure};
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::suppressions::SuppressionId;
use belfry_domain::Key;

/// A value that a change sets, or a group of values that it deletes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    Suppression(SuppressionId),
    Other(Key),
}

fn subject(owner: &Owner, kind: &str, names: &[&str]) -> Subject {
    Subject::Other(owner.document_key(kind, names))
}

/// Returns a subscription, followed by the groups that contain it.
fn subscription(owner: &Owner, topic: &str, recipient: &str) -> [Subject; 3] {
    [
        subject(owner, "subscription", &[topic, recipient]),
        subject(owner, "subscribers", &[topic]),
        subject(owner, "subscriptions", &[recipient]),
    ]
}

/// Returns a mute, followed by the group that contains it.
fn mute(owner: &Owner, topic: &str, recipient: &str) -> [Subject; 2] {
    [subject(owner, "mute", &[topic, recipient]), subject(owner, "mutes", &[recipient])]
}

fn values_set_by(change: &Change) -> Vec<Subject> {
    match change {
        Change::Suppressed { owner, entry, .. } => vec![Subject::Suppression(entry.id(owner))],
        Change::Lifted { id, .. } => vec![Subject::Suppression(*id)],
        Change::Preferences { recipient, .. } => vec![Subject::Other(recipient.preferences_key())],
        Change::Document(document) => vec![Subject::Other(document.key)],
        Change::Subscribers { owner, topic, add, remove } => {
            add.iter().chain(remove).map(|recipient| subscription(owner, topic, recipient)[0]).collect()
        }
        Change::Muted { owner, topic, recipient, .. } => vec![mute(owner, topic, recipient)[0]],
        // Creating a key never replaces one, and the others only delete, revoke or retire.
        Change::KeyCreated(_)
        | Change::KeyRevoked { .. }
        | Change::KeyRetired { .. }
        | Change::TopicDeleted { .. }
        | Change::RecipientRemoved { .. }
        | Change::DeviceRemoved { .. }
        | Change::Erased(_) => Vec::new(),
    }
}

fn groups_deleted_by(change: &Change) -> Vec<Subject> {
    match change {
        Change::TopicDeleted { owner, topic } => vec![subject(owner, "subscribers", &[topic])],
        Change::RecipientRemoved { owner, recipient } => vec![subject(owner, "subscriptions", &[recipient])],
        Change::Erased(CompletedErasure { owner, recipient: Some(recipient), .. }) => {
            vec![subject(owner, "subscriptions", &[recipient]), subject(owner, "mutes", &[recipient])]
        }
        _ => Vec::new(),
    }
}

#[derive(Default)]
pub(super) struct Conflicts {
    /// The version of each subject's last change that the live store has.
    kept_versions: BTreeMap<Subject, i64>,
    /// The groups that the replay has deleted so far.
    deleted_groups: BTreeSet<Subject>,
}

impl Conflicts {
    pub fn note_kept(&mut self, change: &Change, version: i64) {
        let subjects = values_set_by(change).into_iter().chain(groups_deleted_by(change));
        self.kept_versions.extend(subjects.map(|subject| (subject, version)));
    }

    /// Returns the part of a change to apply. A kept change is applied again if an older deletion has just undone it.
    pub fn resolve(&mut self, mut change: Change, version: i64, is_lost: bool) -> Option<Change> {
        if is_lost {
            self.deleted_groups.extend(groups_deleted_by(&change));
        }
        let applies_to = |subjects: &[Subject]| {
            let is_missing = is_lost || subjects.iter().any(|subject| self.deleted_groups.contains(subject));
            is_missing && subjects.iter().all(|subject| self.kept_versions.get(subject) <= Some(&version))
        };
        let applies = match &mut change {
            Change::Subscribers { owner, topic, add, remove } => {
                add.retain(|recipient| applies_to(&subscription(owner, topic, recipient)));
                remove.retain(|recipient| applies_to(&subscription(owner, topic, recipient)));
                !(add.is_empty() && remove.is_empty())
            }
            Change::Muted { owner, topic, recipient, .. } => applies_to(&mute(owner, topic, recipient)),
            other => applies_to(&values_set_by(other)),
        };
        applies.then_some(change)
    }
}
