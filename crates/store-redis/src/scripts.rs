//! All Lua scripts, assembled from their source files.

use crate::script::Script;

const COMMON: &str = concat!(include_str!("lua/common.lua"), include_str!("lua/one_shard.lua"));
/// Replaces `COMMON` and `INDEX` in scripts that run on several shards.
const EACH_SHARD: &str =
    concat!(include_str!("lua/common.lua"), include_str!("lua/index.lua"), include_str!("lua/each_shard.lua"));
const INDEX: &str = include_str!("lua/index.lua");
const ATTACHMENTS: &str = include_str!("lua/attachments.lua");
const RECORD: &str = include_str!("lua/record.lua");
const PHONE_INDEX: &str = include_str!("lua/phone_index.lua");
const ADDRESS_INDEX: &str = include_str!("lua/address_index.lua");
const EPOCHS: &str = include_str!("lua/epochs.lua");
const EXPIRY_LISTS: &str = include_str!("lua/expiry_lists.lua");
const TOMBSTONES: &str = include_str!("lua/tombstones.lua");
const INSERT_RECORD: &str = include_str!("lua/insert_record.lua");
const WRONG_TYPE: &str = include_str!("lua/wrong_type.lua");
const LOG_CHANGE: &str = include_str!("lua/log_change.lua");
const TRACK_WRITES: &str = include_str!("lua/track_writes.lua");
const SUBSCRIPTIONS: &str = include_str!("lua/subscriptions.lua");
const MIRROR_ENTRIES: &str = include_str!("lua/mirror_entries.lua");
const CAP_LEDGERS: &str = include_str!("lua/cap_ledgers.lua");
const PUT: &str = include_str!("lua/put.lua");
const SINK_REGISTRY: &str = include_str!("lua/sink_registry.lua");
const DERIVED_KEYS: &str = include_str!("lua/derived_keys.lua");
const WORKFLOW_KEYS: &str = include_str!("lua/workflow_keys.lua");

macro_rules! scripts {
    ($($name:ident $kind:ident $(retry_flag $retry_flag:literal)?: $($part:ident)*;)+) => {
        /// One script per operation. Scripts marked `allow_oom` may write when the server is out of memory, and
        /// `retry_flag` gives the argument that flags a retry after a lost reply.
        pub struct Scripts { $(pub $name: Script),+ }

        impl Scripts {
            #[must_use]
            pub fn new() -> Self {
                Self {
                    $($name: Script::$kind(
                        stringify!($name),
                        &[$($part,)* include_str!(concat!("lua/", stringify!($name), ".lua"))],
                    )$(.with_retry_flag($retry_flag))?),+
                }
            }

            #[cfg(test)]
            pub(crate) fn all(&self) -> Vec<&Script> {
                vec![$(&self.$name),+]
            }
        }

        impl Default for Scripts {
            fn default() -> Self {
                Self::new()
            }
        }
    };
}

scripts! {
    accept new retry_flag 1: EACH_SHARD RECORD ATTACHMENTS PHONE_INDEX;
    claim allow_oom retry_flag 6: COMMON INDEX;
    announce allow_oom: ;
    renew allow_oom: EACH_SHARD;
    settle allow_oom: EACH_SHARD RECORD PUT;
    apply allow_oom: EACH_SHARD RECORD PUT;
    reclaim allow_oom: EACH_SHARD RECORD PUT;
    held_claims new: COMMON;
    load new: COMMON;
    read new: COMMON RECORD;
    read_attachments new: COMMON;
    fetch_tombstone new: COMMON RECORD;
    list_duplicates new: COMMON;
    overdue_receipts new: COMMON;
    search new: COMMON RECORD;
    phones new: COMMON RECORD PHONE_INDEX;
    purge allow_oom: TRACK_WRITES COMMON INDEX RECORD ATTACHMENTS EPOCHS TOMBSTONES PHONE_INDEX;
    tombstone_records allow_oom: COMMON INDEX RECORD ATTACHMENTS EPOCHS TOMBSTONES;
    delete_content allow_oom: COMMON INDEX RECORD ATTACHMENTS EPOCHS TOMBSTONES;
    take_movable allow_oom: COMMON INDEX RECORD ATTACHMENTS EPOCHS EXPIRY_LISTS;
    replace_with_moved allow_oom: COMMON INDEX RECORD ATTACHMENTS EPOCHS TOMBSTONES PHONE_INDEX EXPIRY_LISTS;
    restore new: COMMON INDEX RECORD ATTACHMENTS EPOCHS TOMBSTONES PHONE_INDEX INSERT_RECORD;
    copy_notifications new: COMMON INDEX RECORD ATTACHMENTS EPOCHS TOMBSTONES PHONE_INDEX INSERT_RECORD;
    copy_entries new: ADDRESS_INDEX;
    copy_keys allow_oom: ;
    write_tombstones allow_oom: COMMON INDEX RECORD ATTACHMENTS EPOCHS TOMBSTONES;
    look_up new: COMMON RECORD;
    count_records new: COMMON;
    depths new: COMMON;
    probe may_allow_oom: COMMON;
    find_work allow_oom: ;
    shard_eras new: ;
    replay allow_oom: COMMON INDEX RECORD PUT;
    enter_era allow_oom: COMMON SINK_REGISTRY;
    hand_over allow_oom: COMMON;
    inspect_shard new: COMMON;
    raise_collapse_versions new: TRACK_WRITES COMMON INDEX;
    newest_collapse_versions new: COMMON;
    hold allow_oom: COMMON INDEX;
    active_hold new: EACH_SHARD;
    list_due_by new: COMMON;
    first_due new: COMMON;
    journal allow_oom: COMMON SINK_REGISTRY;
    admin may_allow_oom: LOG_CHANGE TRACK_WRITES;
    change_log allow_oom: LOG_CHANGE;
    presence may_allow_oom: ;
    pace_shares allow_oom: ;
    reserve_caps allow_oom: CAP_LEDGERS;
    finalize_reservations allow_oom: CAP_LEDGERS;
    cap_usage allow_oom: ;
    outbox new retry_flag 2: ;
    recipient new: LOG_CHANGE TRACK_WRITES ADDRESS_INDEX;
    token new retry_flag 2: TRACK_WRITES;
    count_holders new: TRACK_WRITES;
    addresses new: ADDRESS_INDEX;
    read_recipients new: WRONG_TYPE;
    dead_tokens new: ;
    suppression may_allow_oom: WRONG_TYPE LOG_CHANGE TRACK_WRITES;
    preferences may_allow_oom: WRONG_TYPE LOG_CHANGE TRACK_WRITES;
    schedule may_allow_oom: TRACK_WRITES;
    broadcast may_allow_oom: ;
    key_exists new: ;
    digest new: ;
    document may_allow_oom: WRONG_TYPE LOG_CHANGE TRACK_WRITES;
    topic new: DERIVED_KEYS LOG_CHANGE TRACK_WRITES SUBSCRIPTIONS;
    mirror allow_oom: DERIVED_KEYS TRACK_WRITES SUBSCRIPTIONS MIRROR_ENTRIES;
    mirror_restore new: ADDRESS_INDEX DERIVED_KEYS TRACK_WRITES SUBSCRIPTIONS MIRROR_ENTRIES;
    workflow_commit new: DERIVED_KEYS WORKFLOW_KEYS;
    workflow_due allow_oom: DERIVED_KEYS WORKFLOW_KEYS;
    raw new: DERIVED_KEYS WORKFLOW_KEYS TRACK_WRITES;
    workflow_read new: DERIVED_KEYS WORKFLOW_KEYS;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_script_builds_with_all_placeholders_replaced() {
        for script in Scripts::new().all() {
            assert!(!script.text().contains("${"), "{}", script.name);
        }
    }

    #[test]
    #[should_panic(expected = "Lua script `typo` has an unknown placeholder `delivery.STAET`")]
    fn a_script_with_an_unknown_placeholder_does_not_build() {
        drop(Script::new("typo", &["return ${delivery.STAET}"]));
    }
}
