//! Assigns everything that is stored to a row of "What a loss does" in `docs/restore.md`. A new kind of document, record
//! or Redis key fails here until someone has decided what happens if its last writes are lost.

use std::collections::BTreeMap;
use std::fs;

use Backup::{Logged, Mirrored, NotCopied};

use super::source::{self, SourceFile};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Backup {
    Mirrored,
    Logged,
    NotCopied,
}

/// How Postgres gets it, the row in the manual, and the types and Redis key families.
const KINDS: &[(Backup, &str, &str)] = &[
    (
        Mirrored,
        "Recipients, devices, consent and subscriptions",
        "DestinationMap Generation Holder Usage IndexedRecipient TopicDetails PendingReplies \
         ActorSecret tok sup sups pref tp:m tp:s rcp rcps",
    ),
    (
        Mirrored,
        "Templates, workflows, brands, categories and schedules",
        "Brand Categories Generations TemplateVersion TemplateCount TemplateRecord LivePointer WorkflowDraft \
         History StoredWorkflow StoredVersion StoredName vault texts due of templates templatefiles templateages \
         att",
    ),
    (
        Mirrored,
        "Settings, pauses, endpoints, keys, users, the audit log and redrives",
        "StoredSettings Users Endpoint Connection Revocation ProviderOverrides SourcePause ReloadNonce LogLine \
         AlertLedger ArchiveUsage PairedDatabase OwnerRedrives RunQueue ReconcileReport DeadEvent keys keyhashes \
         keyages pauses SupportAccess",
    ),
    (Mirrored, "Collapse versions", "groups grouped"),
    (
        Logged,
        "Deletions of recipients and addresses, and the order of STOP and START",
        "Removals RecentAddresses Alias NewestReply",
    ),
    (NotCopied, "Notifications", "FixedBadge SharedMessage UsedReceiptToken AppliedEvent n z"),
    (NotCopied, "Broadcasts", "BadRows SendTimes StoredFingerprint StoredNotes bro brs brw walks"),
    (NotCopied, "Login codes", "LoginCodeState"),
    (
        NotCopied,
        "Workflow runs and inboxes",
        "Inbox InboxMessageContent HandledEvent record:Entry record:Batch record:StoredVersion record:Run \
         record:RunEvent record:PublisherLease record:StoredStepData record:Chunk record:TriggerState \
         record:TriggerContent record:HighestSequence record:EventReceipt wf:r wf:l wf:c",
    ),
    (NotCopied, "Digests", "gd gi go"),
    (
        NotCopied,
        "Cap counts, sign-in attempts and other idempotency keys",
        "FailedAttempts RecordedRequests DedupWindows UsedState Streak cap",
    ),
    (
        NotCopied,
        "Unpublished events and replies, and the bodies of dead events",
        "Reply ReplyState QueuedReply RecentSends DeadEventPayload named j:",
    ),
    (
        NotCopied,
        "Statistics, rejected requests, the last use of keys, the outbox and the list of dead tokens",
        "CounterBucket Bucket LegacyBucket LastFailure SenderRefusals PreviewChunk said dead out \
         Groups LastUse Reporter outboxbody outboxall outboxof: outboxowner outboxto",
    ),
    (
        NotCopied,
        "The progress of erasures and of background work",
        "ErasureState ErasedAt Heartbeat HistoryUsage HistoryMark StoredFact WaitingWork \
         LastLoss Checkpoint OutageStart SentNote LostTrigger MissedAt ErasedDelivery",
    ),
];

/// Returns the stored types of a file, each with whether it is a document without an expiry, and so is mirrored.
fn stored_types(file: &SourceFile) -> Vec<(String, bool)> {
    let stored_type = |index: usize| {
        let name = &file.tokens.get(index + 2).filter(|_| file.matches_at(index + 1, &["for"]))?.text;
        match file.tokens[index].text.as_str() {
            // Wrappers of other types.
            _ if name == "KnownFields" || name == "T" => None,
            "Record" | "JsonRecord" => Some((format!("record:{name}"), false)),
            "Document" => {
                let mut body = file.tokens[index..]
                    .iter()
                    .skip_while(|token| token.text != "retain_until")
                    .skip_while(|token| token.text != "{");
                Some((name.clone(), body.nth(1)?.text == "None"))
            }
            _ => None,
        }
    };
    (0..file.tokens.len()).filter_map(stored_type).collect()
}

/// Returns the key families that are neither derived nor transient, each with whether it is mirrored. The store's own
/// tests check that its table of families is complete.
fn redis_families() -> Vec<(String, bool)> {
    let text = include_str!("../../../crates/store-redis/src/copy/families.rs");
    let literals_after =
        |start: &'static str| text.lines().filter_map(move |line| line.strip_prefix(start)?.split('"').nth(1));
    // A topic's subscribers are rebuilt from the recipients' subscriptions.
    let mirrored = Vec::from_iter(literals_after("    (").flat_map(|names| names.split(' ')).chain(["tp:s"]));
    let names = literals_after("    family(").chain(literals_after("    raw("));
    names.map(|name| (name.to_owned(), mirrored.contains(&name))).collect()
}

#[test]
fn every_stored_kind_says_what_a_loss_does_to_it() {
    let files = ["crates", "src"].into_iter().flat_map(|folder| source::files_in(folder, ".rs"));
    let types = files.filter(|file| !file.is_test()).flat_map(|file| stored_types(&file));
    let mut unlisted = BTreeMap::from_iter(types.chain(redis_families()));
    let manual = fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/restore.md")).unwrap();
    for (backup, row, names) in KINDS {
        let (_, effect) = manual.split_once(&format!("| {row} | ")).unwrap_or_else(|| panic!("no row for {row}"));
        assert_eq!(effect.starts_with("Copied back"), *backup != NotCopied, "{row}");
        for name in names.split(' ') {
            assert_eq!(unlisted.remove(name), Some(*backup == Mirrored), "whether {name} is mirrored");
        }
    }
    assert_eq!(unlisted, BTreeMap::new(), "add these to KINDS");
}
