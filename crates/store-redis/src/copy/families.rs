//! Every family of keys, and what a copy does with it. A copy refuses a store that has any other key.

use Place::{Installation, Schedules, Shards};
use Route::{Chunk, Field, FieldText, Fixed, Name};
use Suffix::{Any, Bytes, Digits, Empty};
use belfry_core::message::attachments::DIGEST_LEN;
use belfry_core::ports::copy::{Kind, Section};
use belfry_core::store_rules::devices::TIME_DIGITS;

use crate::codec::layout::{ID_LEN, NAME_DIGEST_LEN};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    Shards,
    Installation,
    Schedules,
}

/// What follows the family's name in a key.
#[derive(Clone, Copy)]
enum Suffix {
    Empty,
    Bytes(usize),
    /// Numbers, separated by colons.
    Digits,
    Any,
}

/// What chooses an entry's shard.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Route {
    /// The family is not sharded.
    Fixed,
    /// The id or digest that follows the family's name.
    Name,
    /// The id or digest at this offset in the field or member.
    Field(usize),
    /// The hash of the field or member, from this offset on.
    FieldText(usize),
    /// The audience chunk's id.
    Chunk,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Handling {
    /// Entries are copied unchanged, and counted if they have a kind.
    Raw(Route, Option<Kind>),
    Notifications,
    Tombstones,
    Sinks,
    Journals,
    Subscriptions,
    Mutes,
    Records,
    ListEntries,
    Counters,
    /// Copied in another way, derived or transient.
    Skipped,
}

pub(super) struct Family {
    pub place: Place,
    /// Several, separated by spaces, if they are skipped.
    pub name: &'static str,
    suffix: Suffix,
    pub handling: Handling,
}

const fn family(place: Place, name: &'static str, suffix: Suffix, handling: Handling) -> Family {
    Family { place, name, suffix, handling }
}

const fn raw(place: Place, name: &'static str, suffix: Suffix, route: Route, kind: Option<Kind>) -> Family {
    family(place, name, suffix, Handling::Raw(route, kind))
}

const fn skipped(place: Place, names: &'static str, suffix: Suffix) -> Family {
    family(place, names, suffix, Handling::Skipped)
}

const ID: Suffix = Bytes(ID_LEN);
const DIGEST: Suffix = Bytes(NAME_DIGEST_LEN);

pub(super) const FAMILIES: &[Family] = &[
    family(Shards, "n", ID, Handling::Notifications),
    // Read together with notifications and records.
    skipped(Shards, "d r i", ID),
    skipped(Shards, "att", Bytes(DIGEST_LEN)),
    skipped(Shards, "wf:q", Digits),
    skipped(Shards, "wf:g", Empty),
    family(Shards, "z", Digits, Handling::Tombstones),
    family(Shards, "named", Empty, Handling::Sinks),
    family(Shards, "j:", Any, Handling::Journals),
    family(Shards, "tp:s", Any, Handling::Subscriptions),
    family(Shards, "tp:m", Any, Handling::Mutes),
    family(Shards, "wf:r", Empty, Handling::Records),
    family(Shards, "wf:l", Bytes(2), Handling::ListEntries),
    family(Shards, "wf:c", ID, Handling::Counters),
    raw(Shards, "vault", ID, Name, Some(Kind::Documents)),
    raw(Shards, "groups", Empty, FieldText(0), Some(Kind::CollapseGroups)),
    raw(Shards, "grouped", Empty, FieldText(0), None),
    raw(Shards, "rcp", DIGEST, Name, Some(Kind::Devices)),
    raw(Shards, "rcps", DIGEST, Field(0), None),
    raw(Shards, "tok", DIGEST, Name, None),
    raw(Shards, "said", DIGEST, FieldText(0), Some(Kind::DeadTokens)),
    raw(Shards, "dead", DIGEST, FieldText(TIME_DIGITS), None),
    raw(Shards, "sup", ID, Name, Some(Kind::Suppressions)),
    raw(Shards, "sups", DIGEST, Field(TIME_DIGITS), None),
    raw(Shards, "pref", ID, Name, Some(Kind::Preferences)),
    raw(Shards, "cap", ID, Name, Some(Kind::CapReservations)),
    raw(Shards, "gd", Empty, Field(0), Some(Kind::DigestSlots)),
    raw(Shards, "gi", Any, Name, Some(Kind::DigestItems)),
    raw(Shards, "go", ID, Name, None),
    raw(Shards, "bro", DIGEST, Name, Some(Kind::Broadcasts)),
    raw(Shards, "brs", Bytes(NAME_DIGEST_LEN + ID_LEN), Name, None),
    raw(Shards, "brw", Bytes(ID_LEN + 8), Chunk, Some(Kind::AudienceChunks)),
    raw(Shards, "walks", Empty, Field(0), None),
    raw(Schedules, "texts", Empty, Fixed, Some(Kind::Schedules)),
    raw(Schedules, "due", Empty, Fixed, None),
    raw(Schedules, "of", DIGEST, Fixed, None),
    raw(Installation, "keys", Empty, Fixed, Some(Kind::ApiKeys)),
    raw(Installation, "keyhashes", Empty, Fixed, None),
    raw(Installation, "keyages", Empty, Fixed, None),
    raw(Installation, "templates", Empty, Fixed, Some(Kind::TemplateSnapshots)),
    raw(Installation, "templatefiles", Empty, Fixed, None),
    raw(Installation, "templateages", Empty, Fixed, None),
    raw(Installation, "att", Bytes(DIGEST_LEN), Fixed, None),
    raw(Installation, "pauses", Empty, Fixed, Some(Kind::Pauses)),
    raw(Installation, "out", Empty, Fixed, None),
    raw(Installation, "outboxbody", Empty, Fixed, Some(Kind::OutboxMessages)),
    raw(Installation, "outboxall", Empty, Fixed, None),
    raw(Installation, "outboxof:", Any, Fixed, None),
    raw(Installation, "outboxowner", Empty, Fixed, None),
    raw(Installation, "outboxto", Empty, Fixed, None),
    // Copied through the store traits. Pending changes move to the history store first.
    skipped(Installation, "install markers changes changehead", Empty),
    skipped(Shards, "hold changes changehead", Empty),
    // Derived.
    skipped(Shards, "counts leases receipts unknown holds ends keeps sinks buckets tombs tp:id tp:x", Empty),
    skipped(Shards, "pos ord live epochs thin drained draining restored phones phonegap", Empty),
    skipped(Shards, "c x", Digits),
    skipped(Shards, "q: t: tp:t", Any),
    skipped(Shards, "tp:r", Any),
    skipped(Installation, "keysindexed owners", Empty),
    skipped(Installation, "keysof:", Any),
    // Transient.
    skipped(Shards, "seq era run floor quiet losses freed probe turns mover movescan changed moving staged", Empty),
    skipped(Installation, "nodes clocks outdated copylock waited checked mirror unmirrored", Empty),
    skipped(Shards, "waited checked mirror unmirrored", Empty),
    skipped(Schedules, "waited checked mirror unmirrored", Empty),
    skipped(Installation, "pace:", Any),
];

/// Which of a key's contents the mirror keeps. The values are the codes that `mirror.lua` takes.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(super) enum Mirrored {
    Entries = b'e',
    Documents = b'v',
    Devices = b'd',
    Profiles = b'p',
    Subscriptions = b't',
}

/// The families that hold permanent data or collapse versions. Scripts must write them through `track_writes.lua`.
const MIRRORED: &[(Place, &str, Mirrored)] = &[
    (Shards, "vault", Mirrored::Documents),
    (Shards, "tok sup sups pref tp:m groups grouped", Mirrored::Entries),
    (Shards, "rcp", Mirrored::Devices),
    (Shards, "rcps", Mirrored::Profiles),
    (Shards, "tp:r", Mirrored::Subscriptions),
    (Schedules, "texts due of", Mirrored::Entries),
    (Installation, "keys keyhashes keyages templates templatefiles templateages att pauses", Mirrored::Entries),
];

impl Family {
    pub fn mirrored(&self) -> Option<Mirrored> {
        let mut candidates = MIRRORED.iter().filter(|(place, ..)| *place == self.place);
        candidates.find(|(_, names, _)| names.split(' ').any(|name| name == self.name)).map(|(.., mirrored)| *mirrored)
    }

    /// Returns the index of a key's family. `name` is the part of the key after its hash tag.
    pub fn find(place: Place, name: &[u8]) -> Option<usize> {
        FAMILIES.iter().position(|family| {
            let mut suffixes = family.name.split(' ').filter_map(|start| name.strip_prefix(start.as_bytes()));
            family.place == place
                && suffixes.any(|suffix| match family.suffix {
                    Empty => suffix.is_empty(),
                    Bytes(len) => suffix.len() == len,
                    Digits => suffix.iter().all(|byte| byte.is_ascii_digit() || *byte == b':'),
                    Any => true,
                })
        })
    }

    pub const fn section(&self) -> Option<Section> {
        match self.handling {
            Handling::Skipped => None,
            Handling::Records | Handling::ListEntries => Some(Section::Records),
            Handling::Counters => Some(Section::Counters),
            _ => Some(Section::Live),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scripts::Scripts;

    /// Returns the start of each literal that follows `marker`.
    fn literals_after<'a>(source: &'a str, marker: &'a str) -> impl Iterator<Item = &'a str> {
        source.split(marker).skip(1).filter_map(|rest| rest.split(['\'', '"', '{']).next())
    }

    #[test]
    fn every_key_name_in_the_sources_has_a_family() {
        let mut names: Vec<String> = literals_after(include_str!("../keys.rs"), "b\"").map(String::from).collect();
        for script in Scripts::new().all() {
            let root = match script.name {
                "topic" | "mirror" | "mirror_restore" => "tp:",
                _ if script.text().contains("local records = root") => "wf:",
                _ => "",
            };
            for name in ["root .. '", "append('"].into_iter().flat_map(|marker| literals_after(script.text(), marker)) {
                let is_outside_root = ["never", "changes", "changehead", "templates"].contains(&name);
                names.push(format!("{}{name}", if is_outside_root { "" } else { root }));
            }
        }
        let read_folder = |folder| std::fs::read_dir(format!("{}/{folder}", env!("CARGO_MANIFEST_DIR"))).unwrap();
        for file in ["src", "src/client"].into_iter().flat_map(read_folder) {
            let source = std::fs::read_to_string(file.unwrap().path()).unwrap_or_default();
            for marker in [".installation(\"", ".installation(&format!(\"", ".schedules(b\"", "b\"}:"] {
                names.extend(literals_after(&source, marker).map(String::from));
            }
        }
        assert!(
            ["rcps", "tp:x", "wf:l", "ends", "pace:", "waited"]
                .iter()
                .all(|name| names.iter().any(|found| found == name))
        );
        let not_families = ["", "never", "tp:", "wf:", "t:n"];
        let known: Vec<&str> = FAMILIES.iter().flat_map(|family| family.name.split(' ')).chain(not_families).collect();
        let is_numbered_key = |name: &str| name.starts_with('x') && Family::find(Shards, name.as_bytes()).is_some();
        names.retain(|name| !known.contains(&name.as_str()) && !is_numbered_key(name));
        assert_eq!(names, [""; 0], "copy these keys, or list them as derived or transient");
    }
}
