//! Table definitions.

/// The complete schema of a new database, in creation order.
pub const FULL_SCHEMA: &[&str] = &[
    BASE_TABLES,
    RECIPIENTS,
    BY_RECIPIENT_INDEX,
    SUPPRESSIONS,
    CAPS,
    PREFERENCES,
    PAUSES,
    ATTACHMENTS,
    SCHEDULES,
    DIGESTS,
    BROADCASTS,
    DOCUMENTS,
    JOURNAL,
    crate::support::TABLES,
];

/// Tables, with their indexes, that are created whenever they are missing. They need no layout version.
pub const COMPATIBLE_TABLES: &[&str] = &[TOPICS, WORKFLOWS, HISTORY, CHANGE_LOG];

/// The entries of the change log that the history store may still lack.
const CHANGE_LOG: &str = "
CREATE TABLE IF NOT EXISTS change_log (version INTEGER PRIMARY KEY, previous INTEGER NOT NULL, body BLOB NOT NULL);
";

/// Indexes that are created whenever they are missing. They need no layout version.
/// A query uses them only if it repeats their expressions and their condition exactly.
pub const COMPATIBLE_INDEXES: &str = "
CREATE INDEX IF NOT EXISTS api_key_tenants ON api_keys (json_extract(body, '$.tenant'), created_at)
  WHERE json_valid(body);
CREATE INDEX IF NOT EXISTS api_key_owners
  ON api_keys (json_extract(body, '$.tenant') || '/' || json_extract(body, '$.environment')) WHERE json_valid(body);
CREATE INDEX IF NOT EXISTS apns_tokens ON devices (owner, lower(json_extract(body, '$.token.token')))
  WHERE kind = 'apns' AND json_valid(body);
CREATE INDEX IF NOT EXISTS by_brand ON notifications (owner, coalesce(json_extract(body, '$.brand'), 'default'))
  WHERE json_valid(body);
CREATE INDEX IF NOT EXISTS by_category ON notifications (owner, coalesce(json_extract(body, '$.category'), class))
  WHERE json_valid(body);
CREATE INDEX IF NOT EXISTS by_workflow ON notifications (owner, json_extract(body, '$.workflow.name'))
  WHERE json_valid(body) AND json_extract(body, '$.workflow.name') IS NOT NULL;
CREATE INDEX IF NOT EXISTS by_template ON notifications (owner, json_extract(body, '$.template.name'))
  WHERE json_valid(body) AND json_extract(body, '$.template.name') IS NOT NULL;
CREATE INDEX IF NOT EXISTS readdressed ON deliveries (seq) WHERE body GLOB '{\"former_addresses*';
CREATE INDEX IF NOT EXISTS profile_emails ON profiles (owner,
  CASE WHEN json_extract(body, '$.email.email') GLOB '*[^ -~]*' THEN '?'
  ELSE lower(json_extract(body, '$.email.email')) END, recipient) WHERE json_valid(body);
CREATE INDEX IF NOT EXISTS profile_phones ON profiles (owner, json_extract(body, '$.phone'), recipient)
  WHERE json_valid(body) AND json_extract(body, '$.phone') IS NOT NULL;
";

const BASE_TABLES: &str = "
CREATE TABLE meta (key TEXT PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID;
-- Counters, updated in the same transaction as the rows they count.
CREATE TABLE lanes (
  id INTEGER PRIMARY KEY,
  name TEXT NOT NULL UNIQUE,
  waiting INTEGER NOT NULL DEFAULT 0,
  sending INTEGER NOT NULL DEFAULT 0
);
CREATE TABLE counts (name TEXT PRIMARY KEY, n INTEGER NOT NULL) WITHOUT ROWID;
INSERT INTO counts VALUES ('unknown', 0), ('parked', 0), ('outbox', 0);
CREATE TABLE owners (
  id INTEGER PRIMARY KEY,
  tenant TEXT NOT NULL,
  environment TEXT NOT NULL,
  UNIQUE (tenant, environment)
);

CREATE TABLE notifications (
  seq INTEGER PRIMARY KEY,
  id BLOB NOT NULL,
  owner INTEGER NOT NULL,
  class TEXT NOT NULL,
  -- Not updated by claims, so a notification stored as waiting may be sending.
  state TEXT NOT NULL,
  reference TEXT,
  grp TEXT,
  remembered_until INTEGER NOT NULL,
  keep_content_ms INTEGER NOT NULL,
  repeats INTEGER NOT NULL DEFAULT 0,
  -- Set once all deliveries have ended.
  ended_at INTEGER,
  -- Failed and parked records are retained until this time.
  hold_until INTEGER,
  content_due INTEGER,
  -- First eight bytes of the keyed hash of the recipient id (if any).
  recipient INTEGER,
  body TEXT NOT NULL
);
CREATE UNIQUE INDEX notification_ids ON notifications (id);
CREATE INDEX by_owner ON notifications (owner);
CREATE INDEX by_reference ON notifications (owner, reference) WHERE reference IS NOT NULL;
CREATE INDEX by_group ON notifications (owner, grp) WHERE grp IS NOT NULL;
CREATE INDEX by_rare_state ON notifications (owner, state)
  WHERE state IN ('parked', 'unknown', 'failed', 'bounced');
CREATE INDEX content_ages ON notifications (content_due) WHERE content_due IS NOT NULL;
CREATE INDEX record_ages ON notifications (ended_at) WHERE ended_at IS NOT NULL AND hold_until IS NULL;
CREATE INDEX hold_ages ON notifications (hold_until) WHERE hold_until IS NOT NULL;

-- seq = the notification's seq * 4096 + the delivery's index within the notification.
CREATE TABLE deliveries (
  seq INTEGER PRIMARY KEY,
  id BLOB NOT NULL,
  siblings INTEGER NOT NULL,
  collapse INTEGER,
  lane INTEGER NOT NULL,
  tenant TEXT NOT NULL,
  address INTEGER NOT NULL,
  lease_ms INTEGER NOT NULL,
  -- Claiming and marking an attempt update these four columns but not the body. They override the body.
  state TEXT NOT NULL,
  alone INTEGER NOT NULL,
  -- Set only while the delivery is waiting.
  due_at INTEGER,
  rev INTEGER NOT NULL,
  -- Fencing token of the latest claim. Kept after the claim ends so that it only increases.
  fence INTEGER NOT NULL DEFAULT 0,
  spent INTEGER NOT NULL,
  -- Identifies the latest settle so that a retry after a lost reply succeeds instead of being stale.
  done_fence INTEGER NOT NULL DEFAULT 0,
  done_nonce INTEGER NOT NULL DEFAULT 0,
  done_rev INTEGER NOT NULL DEFAULT 0,
  ended_at INTEGER,
  receipt_until INTEGER,
  body TEXT NOT NULL
);
CREATE UNIQUE INDEX delivery_ids ON deliveries (id);
CREATE INDEX due_turns ON deliveries (lane, alone, tenant, due_at) WHERE due_at IS NOT NULL;
CREATE INDEX due_order ON deliveries (lane, alone, due_at) WHERE due_at IS NOT NULL;
CREATE INDEX receipt_ages ON deliveries (receipt_until) WHERE receipt_until IS NOT NULL;
CREATE INDEX unknown_ages ON deliveries (ended_at) WHERE state = 'unknown';
CREATE INDEX by_address ON deliveries (address);

-- A separate table, so that renewing a lease rewrites about 60 bytes instead of the delivery.
CREATE TABLE claims (
  id BLOB PRIMARY KEY,
  delivery INTEGER NOT NULL,
  fence INTEGER NOT NULL,
  nonce INTEGER NOT NULL,
  worker TEXT NOT NULL,
  lease_until INTEGER NOT NULL,
  lease_ms INTEGER NOT NULL,
  alone INTEGER NOT NULL
) WITHOUT ROWID;
CREATE INDEX claim_lapses ON claims (lease_until);
CREATE INDEX claim_nonces ON claims (nonce, delivery);

-- Render inputs, keyed by the notification's seq. Purged before the notification.
CREATE TABLE inputs (seq INTEGER PRIMARY KEY, template INTEGER, body TEXT NOT NULL);
CREATE INDEX inputs_by_template ON inputs (template) WHERE template IS NOT NULL;

CREATE TABLE tombstones (
  seq INTEGER PRIMARY KEY,
  id BLOB NOT NULL,
  fingerprint NOT NULL,
  state TEXT NOT NULL,
  remembered_until INTEGER NOT NULL
);
CREATE UNIQUE INDEX tombstone_ids ON tombstones (id);
CREATE INDEX tombstone_ages ON tombstones (remembered_until);

CREATE TABLE collapse_groups (
  id INTEGER PRIMARY KEY,
  grp TEXT NOT NULL UNIQUE,
  newest INTEGER NOT NULL,
  kept_until INTEGER NOT NULL
);
CREATE INDEX collapse_ages ON collapse_groups (kept_until);

CREATE TABLE templates (
  id INTEGER PRIMARY KEY,
  version TEXT NOT NULL UNIQUE,
  files TEXT NOT NULL,
  kept_at INTEGER NOT NULL,
  -- The database session (one per open) that last stored this version.
  session INTEGER NOT NULL
);
CREATE INDEX template_ages ON templates (kept_at);

CREATE TABLE api_keys (
  seq INTEGER PRIMARY KEY,
  id TEXT NOT NULL UNIQUE,
  hash TEXT NOT NULL,
  created_at INTEGER NOT NULL,
  body TEXT NOT NULL
);
CREATE INDEX api_key_hashes ON api_keys (hash);
CREATE INDEX api_key_ages ON api_keys (created_at);

-- AUTOINCREMENT: a number is never reused, even after the newest message is deleted.
CREATE TABLE outbox (
  seq INTEGER PRIMARY KEY AUTOINCREMENT,
  owner INTEGER NOT NULL,
  recipient TEXT NOT NULL,
  body TEXT NOT NULL
);
CREATE INDEX outbox_by_owner ON outbox (owner);
CREATE INDEX outbox_by_recipient ON outbox (owner, recipient);
";

/// Stored recipients.
const RECIPIENTS: &str = "
CREATE TABLE profiles (
  seq INTEGER PRIMARY KEY,
  owner INTEGER NOT NULL,
  recipient TEXT NOT NULL,
  body TEXT NOT NULL
);
CREATE UNIQUE INDEX profile_names ON profiles (owner, recipient);

CREATE TABLE devices (
  seq INTEGER PRIMARY KEY,
  owner INTEGER NOT NULL,
  recipient TEXT NOT NULL,
  id TEXT NOT NULL,
  kind TEXT NOT NULL,
  app TEXT,
  -- Keyed hash of the current token.
  token TEXT NOT NULL,
  body TEXT NOT NULL
);
CREATE UNIQUE INDEX device_names ON devices (owner, recipient, id);
CREATE INDEX device_tokens ON devices (owner, token);

CREATE TABLE dead_tokens (
  seq INTEGER PRIMARY KEY,
  owner INTEGER NOT NULL,
  id TEXT NOT NULL,
  -- Sort key for listing: the time as 15 digits followed by the id.
  place TEXT NOT NULL,
  heard_at INTEGER NOT NULL,
  body TEXT NOT NULL
);
CREATE UNIQUE INDEX dead_names ON dead_tokens (owner, id);
CREATE INDEX dead_places ON dead_tokens (owner, place);
CREATE INDEX dead_ages ON dead_tokens (heard_at);
";

/// Reservations in cap ledgers.
const CAPS: &str = "
CREATE TABLE cap_places (
  seq INTEGER PRIMARY KEY,
  ledger BLOB NOT NULL,
  reservation BLOB NOT NULL,
  -- The latest time at which the send may have reached the recipient.
  latest INTEGER NOT NULL,
  -- When the reservation stops counting (based on the window when it was made).
  gone_at INTEGER NOT NULL
);
CREATE UNIQUE INDEX cap_reservations ON cap_places (ledger, reservation);
CREATE INDEX cap_moments ON cap_places (ledger, latest);
CREATE INDEX cap_ages ON cap_places (gone_at);
";

const BY_RECIPIENT_INDEX: &str = "CREATE INDEX by_recipient ON notifications (recipient) WHERE recipient IS NOT NULL;";

const SUPPRESSIONS: &str = "
CREATE TABLE suppressions (
  seq INTEGER PRIMARY KEY,
  owner INTEGER NOT NULL,
  -- The two halves of the id. The first also identifies the owner.
  address BLOB NOT NULL,
  word BLOB NOT NULL,
  -- Sort key for listing: the start time as 15 digits followed by the id.
  place TEXT NOT NULL,
  body TEXT NOT NULL
);
CREATE UNIQUE INDEX suppression_ids ON suppressions (address, word);
CREATE INDEX suppression_places ON suppressions (owner, place);
";

/// Recipient preferences, keyed by
/// [`RecipientRef::preferences_key`](belfry_core::ports::preferences::RecipientRef::preferences_key),
/// which includes the owner.
const PREFERENCES: &str = "
CREATE TABLE preferences (
  seq INTEGER PRIMARY KEY,
  person BLOB NOT NULL,
  body TEXT NOT NULL
);
CREATE UNIQUE INDEX preference_people ON preferences (person);
";

/// Pauses are few, so the table is read in full.
const PAUSES: &str = "CREATE TABLE pauses (id BLOB PRIMARY KEY, body TEXT NOT NULL) WITHOUT ROWID;";

/// Attachment contents, each stored once, and the references to them. References have their own table, because updating
/// a count in the content's row would rewrite the whole content.
const ATTACHMENTS: &str = "
CREATE TABLE attachments (id INTEGER PRIMARY KEY, digest BLOB NOT NULL, content BLOB NOT NULL);
CREATE UNIQUE INDEX attachment_digests ON attachments (digest);
-- The holder is an inputs.seq, or refers to a template id if negative.
CREATE TABLE attached (holder INTEGER NOT NULL, attachment INTEGER NOT NULL, PRIMARY KEY (holder, attachment))
  WITHOUT ROWID;
CREATE INDEX attachment_holders ON attached (attachment);
";

/// Recurring schedules.
const SCHEDULES: &str = "
CREATE TABLE schedules (
  seq INTEGER PRIMARY KEY,
  owner INTEGER NOT NULL,
  name TEXT NOT NULL,
  -- When the schedule is next due for processing (NULL if never).
  look_at INTEGER,
  body TEXT NOT NULL
);
CREATE UNIQUE INDEX schedule_names ON schedules (owner, name);
CREATE INDEX schedule_looks ON schedules (look_at) WHERE look_at IS NOT NULL;
";

/// Digest batching: the slots (`gather_slots`), and the deliveries waiting in each (`gathered`).
const DIGESTS: &str = "
CREATE TABLE gather_slots (
  grp BLOB NOT NULL,
  until INTEGER NOT NULL,
  due_at INTEGER NOT NULL,
  -- Whether the slot still accepts items. At most one slot per group is open.
  open INTEGER NOT NULL,
  items INTEGER NOT NULL,
  tenant TEXT NOT NULL,
  environment TEXT NOT NULL,
  PRIMARY KEY (grp, until)
) WITHOUT ROWID;
CREATE INDEX gather_due ON gather_slots (due_at);
CREATE TABLE gathered (grp BLOB NOT NULL, until INTEGER NOT NULL, item BLOB NOT NULL, PRIMARY KEY (grp, until, item))
  WITHOUT ROWID;
";

/// Broadcasts and their audiences. Content (`said`) and audience rows have their own tables, so that a fan-out step
/// rewrites neither.
const BROADCASTS: &str = "
CREATE TABLE broadcasts (
  seq INTEGER PRIMARY KEY,
  owner INTEGER NOT NULL,
  id BLOB NOT NULL,
  rev INTEGER NOT NULL,
  -- Whether the broadcast still needs a fan-out worker.
  active INTEGER NOT NULL,
  body TEXT NOT NULL
);
CREATE UNIQUE INDEX broadcast_ids ON broadcasts (id);
CREATE INDEX broadcast_owners ON broadcasts (owner);
CREATE INDEX active_broadcasts ON broadcasts (active) WHERE active = 1;
CREATE TABLE said (broadcast INTEGER PRIMARY KEY, body TEXT NOT NULL);
CREATE TABLE audience_rows (
  seq INTEGER PRIMARY KEY,
  broadcast BLOB NOT NULL,
  upload INTEGER NOT NULL,
  chunk INTEGER NOT NULL,
  body TEXT NOT NULL
);
CREATE UNIQUE INDEX audience_chunks ON audience_rows (broadcast, upload, chunk);
";

/// Changes not yet published to each sink. `added` counts the changes journaled for a sink and `dropped` those
/// published and deleted, so `added - dropped` is its backlog. `named_at` is when the sink was last registered.
const JOURNAL: &str = "
CREATE TABLE sinks (
  name TEXT PRIMARY KEY,
  named_at INTEGER NOT NULL,
  added INTEGER NOT NULL DEFAULT 0,
  dropped INTEGER NOT NULL DEFAULT 0
) WITHOUT ROWID;
CREATE TABLE journal (
  sink TEXT NOT NULL,
  seq INTEGER NOT NULL,
  notification INTEGER NOT NULL,
  delivery BLOB NOT NULL,
  rev INTEGER NOT NULL,
  state TEXT NOT NULL,
  at INTEGER,
  PRIMARY KEY (sink, seq)
) WITHOUT ROWID;
";

/// Encrypted documents: login codes, endpoints and inboxes.
const DOCUMENTS: &str = "
CREATE TABLE documents (
  seq INTEGER PRIMARY KEY,
  id BLOB NOT NULL,
  list BLOB,
  gone_at INTEGER,
  stamp BLOB NOT NULL,
  body BLOB NOT NULL
);
CREATE UNIQUE INDEX document_ids ON documents (id);
CREATE INDEX document_lists ON documents (list, id) WHERE list IS NOT NULL;
CREATE INDEX document_ages ON documents (gone_at) WHERE gone_at IS NOT NULL;
";

/// Topics, their subscribers and recipients' mutes. Deleting a topic only sets `deleted`; purges then delete its
/// subscriptions in batches. A topic's row is deleted with its last subscription.
const TOPICS: &str = "
CREATE TABLE IF NOT EXISTS topics (
  id INTEGER PRIMARY KEY,
  owner INTEGER NOT NULL,
  name TEXT NOT NULL,
  subscribers INTEGER NOT NULL DEFAULT 0,
  deleted INTEGER NOT NULL DEFAULT 0
);
CREATE UNIQUE INDEX IF NOT EXISTS topic_names ON topics (owner, name) WHERE deleted = 0;
CREATE INDEX IF NOT EXISTS deleted_topics ON topics (deleted) WHERE deleted = 1;
CREATE TABLE IF NOT EXISTS subscriptions (
  topic INTEGER NOT NULL,
  recipient TEXT NOT NULL,
  -- Copied from the topic, to list a recipient's topics in order.
  owner INTEGER NOT NULL,
  name TEXT NOT NULL,
  PRIMARY KEY (topic, recipient)
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS recipient_subscriptions ON subscriptions (owner, recipient, name);
CREATE TABLE IF NOT EXISTS topic_mutes (
  owner INTEGER NOT NULL,
  recipient TEXT NOT NULL,
  name TEXT NOT NULL,
  PRIMARY KEY (owner, recipient, name)
) WITHOUT ROWID;
";

/// Encrypted workflow triggers, runs and batches, with their lists and counters.
const WORKFLOWS: &str = "
CREATE TABLE IF NOT EXISTS workflow_records (
  seq INTEGER PRIMARY KEY,
  id BLOB NOT NULL,
  -- Both NULL if the record is in no queue.
  queue INTEGER,
  due_at INTEGER,
  stamp BLOB NOT NULL,
  body BLOB NOT NULL
);
CREATE UNIQUE INDEX IF NOT EXISTS workflow_record_ids ON workflow_records (id);
CREATE INDEX IF NOT EXISTS workflow_queues ON workflow_records (queue, due_at) WHERE queue IS NOT NULL;
CREATE TABLE IF NOT EXISTS workflow_lists (
  list BLOB NOT NULL,
  position INTEGER NOT NULL,
  record BLOB NOT NULL,
  PRIMARY KEY (list, position, record)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS workflow_counters (
  grp BLOB NOT NULL,
  name TEXT NOT NULL,
  value INTEGER NOT NULL,
  PRIMARY KEY (grp, name)
) WITHOUT ROWID;
";

/// `move_queue` lists the records that may be ready to move to the history store, by their notification's seq.
/// `moved_revisions` holds the revision of each moved record's tombstone. Both are empty without a history store.
const HISTORY: &str = "
CREATE TABLE IF NOT EXISTS move_queue (seq INTEGER PRIMARY KEY, changed_at INTEGER NOT NULL, lease_until INTEGER);
CREATE INDEX IF NOT EXISTS move_ages ON move_queue (changed_at) WHERE lease_until IS NULL;
CREATE INDEX IF NOT EXISTS move_leases ON move_queue (lease_until) WHERE lease_until IS NOT NULL;
CREATE TABLE IF NOT EXISTS moved_revisions (id BLOB PRIMARY KEY, revision INTEGER NOT NULL) WITHOUT ROWID;
CREATE TRIGGER IF NOT EXISTS drop_moved_revision AFTER DELETE ON tombstones
  BEGIN DELETE FROM moved_revisions WHERE id = old.id; END;
";
