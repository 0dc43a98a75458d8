//! Every SQL statement, by name. They are collected here so that a test can check each query plan: none may scan a
//! table that grows with retained data.
//!
//! Some stored names differ from the terms in the code. The table `repeats` holds duplicate requests, `said` broadcast
//! content, `cap_places` cap reservations, and `gather_slots` and `gathered` digest slots and their items. The column
//! `spent` is the attempted mark, `alone` marks an isolated delivery, `done_*` identifies the latest settle, `place` is
//! a sort key, `word` is a suppression's rule key, `gone_at` is an expiry time, and `look_at` is the time of a
//! schedule's next check.

macro_rules! statements {
    ($($name:ident = $text:expr;)+) => {
        $(pub const $name: &str = $text;)+
        #[cfg(test)]
        pub const ALL: &[(&str, &str)] = &[$((stringify!($name), $text)),+];
    };
}

statements! {
    // Accept.
    NOTIFICATION_BY_ID = "SELECT seq FROM notifications WHERE id = ?1";
    INCREMENT_DUPLICATE_COUNT = "UPDATE notifications SET repeats = repeats + 1 WHERE seq = ?1";
    TOMBSTONE_BY_ID = "SELECT fingerprint, state, remembered_until FROM tombstones WHERE id = ?1";
    // `seq` is normally NULL, so SQLite assigns the highest stored one plus one. If a record with a higher `seq` has
    // moved to the history store, `seq_floor` plus one is used instead.
    ADD_NOTIFICATION = "INSERT INTO notifications (seq, id, owner, class, state, reference, grp, remembered_until,
        keep_content_ms, ended_at, hold_until, content_due, recipient, body, event, trace)
        VALUES ((SELECT value + 1 FROM meta WHERE key = 'seq_floor'
            AND value > coalesce((SELECT max(seq) FROM notifications), 0)),
            ?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13, ?14, ?15)";
    ADD_DUPLICATE = "INSERT OR REPLACE INTO repeats (notification, nth, line) VALUES (?1, ?2, ?3)";
    TRIM_DUPLICATES = "DELETE FROM repeats WHERE notification = ?1 AND nth <= ?2";
    DROP_DUPLICATES = "DELETE FROM repeats WHERE notification = ?1";
    DUPLICATES = "SELECT line FROM repeats WHERE notification = ?1 ORDER BY nth";
    ADD_DELIVERY = "INSERT INTO deliveries (seq, id, siblings, collapse, lane, tenant, address, lease_ms, state, alone,
        due_at, rev, spent, ended_at, receipt_until, body, fence)
        VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13, ?14, ?15, ?16, ?17)";
    ADD_INPUTS = "INSERT INTO inputs (seq, template, body)
        VALUES (?1, (SELECT id FROM templates WHERE version = ?2), ?3)";
    NEWEST_VERSION = "SELECT newest FROM collapse_groups WHERE grp = ?1";
    UPSERT_COLLAPSE_GROUP = "INSERT INTO collapse_groups (grp, newest, kept_until) VALUES (?1, ?2, ?3)
        ON CONFLICT (grp) DO UPDATE SET newest = max(newest, excluded.newest),
            kept_until = max(kept_until, excluded.kept_until)
        RETURNING id";

    // Attachments.
    ATTACHMENT = "SELECT id FROM attachments WHERE digest = ?1";
    ADD_ATTACHMENT = "INSERT INTO attachments (digest, content) VALUES (?1, ?2)";
    ATTACH = "INSERT OR IGNORE INTO attached (holder, attachment) VALUES (?1, ?2)";
    ATTACHED_CONTENT = "SELECT content FROM attachments WHERE digest = ?1";
    ATTACHED_TO = "SELECT a.digest, a.content FROM attached h JOIN attachments a ON a.id = h.attachment
        WHERE h.holder = ?1";
    ATTACHED_DIGESTS = "SELECT a.digest FROM attached h JOIN attachments a ON a.id = h.attachment WHERE h.holder = ?1";
    DETACH = "DELETE FROM attached WHERE holder = ?1 RETURNING attachment";
    DROP_ATTACHMENT = "DELETE FROM attachments WHERE id = ?1
        AND NOT EXISTS (SELECT 1 FROM attached WHERE attachment = ?1)";

    // Lane and owner ids, and counters.
    LANE_ID = "SELECT id FROM lanes WHERE name = ?1";
    ADD_LANE = "INSERT INTO lanes (name) VALUES (?1)";
    OWNER_ID = "SELECT id FROM owners WHERE tenant = ?1 AND environment = ?2";
    ADD_OWNER = "INSERT INTO owners (tenant, environment) VALUES (?1, ?2)";
    ADJUST_LANE_COUNTS = "UPDATE lanes SET waiting = waiting + ?2, sending = sending + ?3 WHERE id = ?1";
    ADJUST_COUNT = "UPDATE counts SET n = n + ?2 WHERE name = ?1";

    // Claim.
    FIRST_TENANT = "SELECT tenant, due_at FROM deliveries
        WHERE lane = ?1 AND alone = ?2 AND due_at IS NOT NULL ORDER BY tenant, due_at LIMIT 1";
    NEXT_TENANT = "SELECT tenant, due_at FROM deliveries
        WHERE lane = ?1 AND alone = ?2 AND tenant > ?3 AND due_at IS NOT NULL ORDER BY tenant, due_at LIMIT 1";
    DUE_OF_TENANT = "SELECT seq, due_at FROM deliveries
        WHERE lane = ?1 AND alone = ?2 AND tenant = ?3 AND due_at <= ?4 AND (due_at, seq) > (?5, ?6)
        ORDER BY due_at, seq LIMIT ?7";
    MOST_OVERDUE_TENANTS = "SELECT tenant FROM deliveries
        WHERE lane = ?1 AND alone = ?2 AND due_at > ?5 AND due_at <= ?3 ORDER BY due_at, seq LIMIT ?4";
    NEXT_DUE = "SELECT due_at FROM deliveries
        WHERE lane = ?1 AND alone = ?2 AND due_at > ?3 ORDER BY due_at LIMIT 1";
    NEXT_DUE_OF_TENANT = "SELECT due_at FROM deliveries
        WHERE lane = ?1 AND alone = ?2 AND tenant = ?3 AND due_at > ?4 ORDER BY due_at LIMIT 1";
    CLAIMABLE = "SELECT d.state, d.rev, d.fence, d.spent, d.body, d.id, d.lane, d.lease_ms, n.body, i.body, g.newest
        FROM deliveries d JOIN notifications n ON n.seq = d.seq / 4096
        LEFT JOIN inputs i ON i.seq = n.seq LEFT JOIN collapse_groups g ON g.id = d.collapse
        WHERE d.seq = ?1";
    CLAIM_DELIVERY = "UPDATE deliveries SET state = 'sending', due_at = NULL, rev = rev + 1, fence = fence + 1
        WHERE seq = ?1";
    ADD_CLAIM = "INSERT INTO claims (id, delivery, fence, nonce, worker, lease_until, lease_ms, alone)
        VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)";
    CLAIMS_OF_NONCE = "SELECT delivery, fence, id FROM claims WHERE nonce = ?1 AND worker = ?2 ORDER BY delivery";
    RENEW = "UPDATE claims SET lease_until = CASE WHEN lease_until = ?4 + lease_ms
            THEN lease_until + 1 ELSE ?4 + lease_ms END
        WHERE id = ?1 AND fence = ?2 AND nonce = ?3";
    HELD = "SELECT id, fence, nonce, worker, lease_until, lease_ms, alone FROM claims ORDER BY lease_until LIMIT ?1";
    DELIVERY_CLAIM = "SELECT id, fence, nonce, worker, lease_until, lease_ms, alone FROM claims WHERE id = ?1";
    DELIVERY_FENCE = "SELECT fence FROM deliveries WHERE id = ?1";
    END_CLAIM = "DELETE FROM claims WHERE id = ?1";

    // Write.
    DELIVERY_BY_ID = "SELECT d.seq, d.siblings, d.lane, d.state, d.rev, d.fence, d.spent,
        d.done_fence, d.done_nonce, d.done_rev, c.fence, c.nonce, c.lease_until
        FROM deliveries d LEFT JOIN claims c ON c.id = d.id WHERE d.id = ?1";
    DELIVERY_BY_SEQ = "SELECT state, rev, fence, spent, body FROM deliveries WHERE seq = ?1";
    SET_ADDRESS = "UPDATE deliveries SET address = ?2 WHERE seq = ?1";
    MARK_ATTEMPTED = "UPDATE deliveries SET spent = 1, rev = rev + 1 WHERE seq = ?1";
    PUT_DELIVERY = "UPDATE deliveries SET lane = ?2, state = ?3, alone = ?4, due_at = ?5, rev = ?6, spent = ?7,
        done_fence = ?8, done_nonce = ?9, done_rev = ?10, ended_at = ?11, receipt_until = ?12, body = ?13,
        provider_ref = ?14 WHERE seq = ?1";
    // A delivery cancelled because its escalation was not needed counts as delivered, the most finished state, so it
    // does not affect the notification's state.
    DELIVERY_STATES = "SELECT CASE WHEN state = 'cancelled' AND json_extract(body, '$.stop.stop') = 'unneeded'
        THEN 'delivered' ELSE state END, ended_at FROM deliveries WHERE seq BETWEEN ?1 * 4096 AND ?1 * 4096 + 4095";
    PUT_ROLLUP = "UPDATE notifications SET state = ?2, ended_at = ?3,
        hold_until = CASE WHEN ?3 IS NOT NULL AND ?4 THEN remembered_until END,
        content_due = CASE WHEN NOT ?4 THEN ?3 + keep_content_ms END WHERE seq = ?1";

    // Read.
    NOTIFICATION = "SELECT id, owner, class, state, reference, grp, repeats, body FROM notifications WHERE seq = ?1";
    DELIVERIES_OF_NOTIFICATION = "SELECT state, rev, fence, spent, body FROM deliveries WHERE seq BETWEEN ?1 * 4096
        AND ?1 * 4096 + 4095 ORDER BY seq";
    SENT_BY_PROVIDERS = "SELECT 1 FROM notifications WHERE seq = ?1 AND state IN ('accepted', 'delivered')
        AND NOT EXISTS (SELECT 1 FROM deliveries CROSS JOIN lanes ON lanes.id = lane
            WHERE deliveries.seq BETWEEN ?1 * 4096 AND ?1 * 4096 + 4095 AND lanes.name GLOB 'outbox/*')";
    DELIVERY_SEQ = "SELECT seq FROM deliveries WHERE id = ?1";
    DELIVERY = "SELECT state, rev, fence, spent, body FROM deliveries WHERE id = ?1";
    INPUTS = "SELECT i.body FROM notifications n JOIN inputs i ON i.seq = n.seq WHERE n.id = ?1";
    RECEIPTS_OVERDUE = "SELECT state, rev, fence, spent, body FROM deliveries WHERE receipt_until <= ?1
        ORDER BY receipt_until";
    BY_OWNER = "SELECT seq FROM notifications WHERE owner = ?1 AND seq < ?2 ORDER BY seq DESC LIMIT ?3";
    BY_REFERENCE = "SELECT seq FROM notifications WHERE owner = ?1 AND reference = ?4 AND seq < ?2
        ORDER BY seq DESC LIMIT ?3";
    BY_GROUP = "SELECT seq FROM notifications WHERE owner = ?1 AND grp = ?4 AND seq < ?2
        ORDER BY seq DESC LIMIT ?3";
    BY_BRAND = "SELECT seq FROM notifications INDEXED BY by_brand WHERE owner = ?1 AND json_valid(body)
        AND coalesce(json_extract(body, '$.brand'), 'default') = ?4 AND seq < ?2 ORDER BY seq DESC LIMIT ?3";
    BY_CATEGORY = "SELECT seq FROM notifications INDEXED BY by_category WHERE owner = ?1 AND json_valid(body)
        AND coalesce(json_extract(body, '$.category'), class) = ?4 AND seq < ?2 ORDER BY seq DESC LIMIT ?3";
    BY_WORKFLOW = "SELECT seq FROM notifications INDEXED BY by_workflow WHERE owner = ?1 AND json_valid(body)
        AND json_extract(body, '$.workflow.name') = ?4 AND seq < ?2 ORDER BY seq DESC LIMIT ?3";
    BY_TEMPLATE = "SELECT seq FROM notifications INDEXED BY by_template WHERE owner = ?1 AND json_valid(body)
        AND json_extract(body, '$.template.name') = ?4 AND seq < ?2 ORDER BY seq DESC LIMIT ?3";
    BY_RARE_STATE = "SELECT seq FROM notifications WHERE owner = ?1 AND state = ?4
        AND state IN ('parked', 'unknown', 'failed', 'bounced') AND seq < ?2 ORDER BY seq DESC LIMIT ?3";
    BY_ADDRESS = "SELECT seq / 4096 FROM deliveries WHERE address = ?1 AND seq < ?2 * 4096
        ORDER BY seq DESC LIMIT ?3";
    // Only a message that was sent again to another address has a former one, so they are few.
    BY_FORMER_ADDRESS = "SELECT seq / 4096 FROM deliveries INDEXED BY readdressed
        WHERE body GLOB '{\"former_addresses*' AND instr(body, ?1) AND seq < ?2 * 4096 ORDER BY seq DESC LIMIT ?3";
    OWNERS_OF_ADDRESS = "SELECT n.owner, n.seq FROM deliveries d JOIN notifications n ON n.seq = d.seq / 4096
        WHERE d.address = ?1 ORDER BY d.seq DESC";
    BY_RECIPIENT = "SELECT seq FROM notifications WHERE recipient = ?1 AND seq < ?2 ORDER BY seq DESC LIMIT ?3";
    BY_EVENT = "SELECT seq FROM notifications WHERE event = ?1 AND seq < ?2 ORDER BY seq DESC LIMIT ?3";
    BY_TRACE = "SELECT seq FROM notifications WHERE trace = ?1 AND seq < ?2 ORDER BY seq DESC LIMIT ?3";
    BY_PROVIDER_REF = "SELECT seq / 4096 FROM deliveries WHERE provider_ref = ?1 AND seq < ?2 * 4096
        ORDER BY seq DESC LIMIT ?3";
    LANES = "SELECT id, name, waiting, sending FROM lanes ORDER BY name";
    COUNT_DUE_IN_RANGE = "SELECT count(*) FROM (SELECT 1 FROM deliveries
        WHERE lane = ?1 AND alone = ?2 AND due_at <= ?3 AND due_at > ?5 LIMIT ?4)";
    WAITING_DUE_BY = "SELECT due_at, seq, state, rev, fence, spent, body FROM deliveries
        WHERE lane = ?1 AND alone = ?2 AND due_at <= ?3 AND (due_at, seq) > (?4, ?5) ORDER BY due_at, seq LIMIT ?6";
    LANE_IDS = "SELECT id FROM lanes WHERE id >= ?1 AND substr(name, 1, length(?2)) = ?2 ORDER BY id";
    LANE_HEAD = "SELECT due_at FROM deliveries WHERE lane = ?1 AND alone = ?2 AND due_at IS NOT NULL
        ORDER BY due_at LIMIT 1";
    FIRST_DUE = "SELECT state, rev, fence, spent, body FROM deliveries
        WHERE lane = ?1 AND alone = ?2 AND due_at > ?3 AND due_at <= ?4 ORDER BY due_at LIMIT ?5";
    COUNT_DUE_AFTER = "SELECT count(*) FROM (SELECT 1 FROM deliveries
        WHERE lane = ?1 AND alone = ?2 AND due_at > ?3 LIMIT ?4)";
    GET_COUNT = "SELECT n FROM counts WHERE name = ?1";
    OLDEST_UNKNOWN = "SELECT ended_at FROM deliveries WHERE state = 'unknown' ORDER BY ended_at LIMIT 1";

    // Purge.
    EXPIRED_CONTENTS = "SELECT seq FROM notifications WHERE content_due <= ?1 ORDER BY content_due LIMIT ?2";
    DROP_INPUTS = "DELETE FROM inputs WHERE seq = ?1";
    MARK_CONTENT_PURGED = "UPDATE notifications SET content_due = NULL WHERE seq = ?1";
    EXPIRED_RECORD_HOLDS = "SELECT seq FROM notifications WHERE hold_until <= ?1 ORDER BY hold_until LIMIT ?2";
    RELEASE_RECORD_HOLD = "UPDATE notifications SET hold_until = NULL WHERE seq = ?1";
    EXPIRED_RECORDS = "SELECT seq, id, state, remembered_until, body FROM notifications
        WHERE ended_at <= ?1 AND hold_until IS NULL ORDER BY ended_at LIMIT ?2";
    RECORD_TO_TOMBSTONE = "SELECT seq, id, state, remembered_until, body FROM notifications WHERE seq = ?1";
    HOLD_RECORD = "UPDATE notifications SET hold_until = ?2 WHERE seq = ?1";
    DROP_DELIVERIES = "DELETE FROM deliveries WHERE seq BETWEEN ?1 * 4096 AND ?1 * 4096 + 4095";
    DROP_NOTIFICATION = "DELETE FROM notifications WHERE seq = ?1";
    ADD_TOMBSTONE = "INSERT OR REPLACE INTO tombstones (id, fingerprint, state, remembered_until)
        VALUES (?1, ?2, ?3, ?4)";
    EXPIRED_TOMBSTONES = "SELECT seq FROM tombstones WHERE remembered_until <= ?1 ORDER BY remembered_until LIMIT ?2";
    DROP_TOMBSTONE = "DELETE FROM tombstones WHERE seq = ?1";
    EXPIRED_COLLAPSE_GROUPS = "SELECT id FROM collapse_groups WHERE kept_until <= ?1 ORDER BY kept_until LIMIT ?2";
    DROP_COLLAPSE_GROUP = "DELETE FROM collapse_groups WHERE id = ?1";
    EXPIRED_TEMPLATES = "SELECT id FROM templates t WHERE kept_at <= ?1 AND session < ?2
        AND NOT EXISTS (SELECT 1 FROM inputs i WHERE i.template = t.id) ORDER BY kept_at LIMIT ?3";
    DROP_TEMPLATE = "DELETE FROM templates WHERE id = ?1";

    // Moving to the history store and back.
    QUEUE_MOVE = "INSERT OR REPLACE INTO move_queue (seq, changed_at) VALUES (?1, ?2)";
    UNQUEUE_MOVE = "DELETE FROM move_queue WHERE seq = ?1";
    LEASE_MOVE = "UPDATE move_queue SET lease_until = ?2 WHERE seq = ?1";
    DUE_MOVES = "SELECT seq FROM move_queue WHERE changed_at <= ?1 AND lease_until IS NULL
        ORDER BY changed_at LIMIT ?2";
    EXPIRED_MOVE_LEASES = "SELECT seq FROM move_queue WHERE lease_until <= ?1 ORDER BY lease_until LIMIT ?2";
    FIRST_MOVE_CHANGE = "SELECT changed_at FROM move_queue WHERE changed_at > ?1 AND lease_until IS NULL
        ORDER BY changed_at LIMIT 1";
    FIRST_MOVE_LEASE_END = "SELECT lease_until FROM move_queue WHERE lease_until > ?1 ORDER BY lease_until LIMIT 1";
    SCAN_FOR_MOVES = "SELECT n.seq, n.state, q.seq IS NOT NULL FROM notifications n
        LEFT JOIN move_queue q ON q.seq = n.seq WHERE n.seq > ?1 ORDER BY n.seq LIMIT ?2";
    DUPLICATE_COUNT = "SELECT repeats FROM notifications WHERE seq = ?1";
    DELIVERY_REVISIONS = "SELECT state, rev FROM deliveries WHERE seq BETWEEN ?1 * 4096 AND ?1 * 4096 + 4095";
    CONTENT_BYTES = "SELECT coalesce((SELECT length(body) FROM inputs WHERE seq = ?1), 0)
        + coalesce(sum(length(a.content)), 0)
        FROM attached h JOIN attachments a ON a.id = h.attachment WHERE h.holder = ?1";
    EXTEND_TEMPLATE_RETENTION = "UPDATE templates SET kept_at = ?2
        WHERE id = (SELECT template FROM inputs WHERE seq = ?1) AND kept_at < ?2";
    MOVED_REVISION = "SELECT revision FROM moved_revisions WHERE id = ?1";
    ADD_MOVED_REVISION = "INSERT OR REPLACE INTO moved_revisions (id, revision) VALUES (?1, ?2)";
    DROP_TOMBSTONE_BY_ID = "DELETE FROM tombstones WHERE id = ?1";
    NEXT_NOTIFICATION_SEQ = "SELECT 1 + max(coalesce((SELECT max(seq) FROM notifications), 0),
        coalesce((SELECT value FROM meta WHERE key = 'seq_floor'), 0))";
    RESTORE_NOTIFICATION = "INSERT INTO notifications (seq, id, owner, class, state, reference, grp, remembered_until,
        keep_content_ms, repeats, ended_at, hold_until, content_due, recipient, body, event, trace)
        VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13, ?14, ?15, ?16, ?17)";
    // The fence is set to `rev`: every claim increments both, so no earlier fence is higher than `rev`.
    RESTORE_DELIVERY = "INSERT INTO deliveries (seq, id, siblings, collapse, lane, tenant, address, lease_ms, state,
        alone, due_at, rev, fence, spent, ended_at, receipt_until, body, provider_ref)
        VALUES (?1, ?2, ?3, (SELECT id FROM collapse_groups WHERE grp = ?4), ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?12,
            ?13, ?14, ?15, ?16, ?17)";

    // API keys, installation, outbox.
    ADD_KEY = "INSERT INTO api_keys (id, hash, created_at, body) VALUES (?1, ?2, ?3, ?4) ON CONFLICT (id) DO NOTHING";
    KEY_BY_HASH = "SELECT body FROM api_keys WHERE hash = ?1 ORDER BY seq LIMIT 1";
    KEY_BY_ID = "SELECT body FROM api_keys WHERE id = ?1";
    PUT_KEY = "UPDATE api_keys SET body = ?2 WHERE id = ?1";
    KEY_CREATED_AT = "SELECT created_at FROM api_keys WHERE seq = ?1";
    KEYS = "SELECT seq, body FROM api_keys WHERE created_at >= ?1 AND (created_at, seq) > (?1, ?2)
        ORDER BY created_at, seq LIMIT ?3";
    KEYS_OF_TENANT = "SELECT seq, body FROM api_keys WHERE json_valid(body) AND json_extract(body, '$.tenant') = ?4
        AND created_at >= ?1 AND (created_at, seq) > (?1, ?2) ORDER BY created_at, seq LIMIT ?3";
    KEY_OWNERS = "SELECT json_extract(body, '$.tenant') || '/' || json_extract(body, '$.environment') AS entry
        FROM api_keys WHERE json_valid(body) AND entry > ?1 GROUP BY entry ORDER BY entry LIMIT ?2";
    ADD_LOG_ENTRY = "INSERT INTO change_log (version, previous, body) VALUES (?1, ?2, ?3)";
    LOG_ENTRIES = "SELECT version, previous, body FROM change_log WHERE version > 0 ORDER BY version LIMIT ?1";
    DROP_LOG_ENTRIES = "DELETE FROM change_log WHERE version <= ?1";
    GET_META = "SELECT value FROM meta WHERE key = ?1";
    ADD_META = "INSERT INTO meta (key, value) VALUES (?1, ?2) ON CONFLICT (key) DO NOTHING";
    DROP_META = "DELETE FROM meta WHERE key = ?1 AND value = ?2";
    PUT_META = "INSERT INTO meta (key, value) VALUES (?1, ?2) ON CONFLICT (key) DO UPDATE SET value = excluded.value";
    MARKERS = "SELECT substr(key, 8), value FROM meta WHERE key > 'marker:' AND key < 'marker;'";
    DROP_MARKER = "DELETE FROM meta WHERE key = ?1";
    PUT_PADDING = "INSERT OR REPLACE INTO meta (key, value) VALUES ('padding', randomblob(?1))";
    DROP_PADDING = "DELETE FROM meta WHERE key = 'padding'";
    PUT_TEMPLATE = "INSERT INTO templates (version, files, kept_at, session) VALUES (?1, ?2, ?3, ?4)
        ON CONFLICT (version) DO UPDATE SET files = excluded.files, kept_at = max(kept_at, excluded.kept_at),
            session = excluded.session
        RETURNING id";
    TEMPLATE = "SELECT id, CAST(files AS BLOB) FROM templates WHERE version = ?1";
    SCAN_TEMPLATES = "SELECT id, CAST(version AS BLOB), substr(CAST(files AS BLOB), 1, 16) FROM templates
        WHERE id > ?1 ORDER BY id LIMIT ?2";
    REWRITE_TEMPLATE = "UPDATE templates SET files = ?3
        WHERE version = CAST(?1 AS TEXT) AND substr(CAST(files AS BLOB), 1, 16) = ?2 RETURNING id";
    ADD_OUTBOX = "INSERT INTO outbox (owner, recipient, body) VALUES (?1, ?2, ?3)";
    TRIM_OUTBOX = "DELETE FROM outbox WHERE seq IN (SELECT seq FROM outbox ORDER BY seq LIMIT ?1)";
    OUTBOX_ALL = "SELECT seq, body FROM outbox WHERE owner = ?1 AND seq > ?2 AND seq < ?4
        ORDER BY seq DESC LIMIT ?3";
    OUTBOX_TO = "SELECT seq, body FROM outbox WHERE owner = ?1 AND recipient = ?5 AND seq > ?2 AND seq < ?4
        ORDER BY seq DESC LIMIT ?3";
    CLEAR_OUTBOX = "DELETE FROM outbox WHERE owner = ?1";
    CLEAR_OUTBOX_TO = "DELETE FROM outbox WHERE owner = ?1 AND recipient = ?2";

    // Recipients, devices and dead token reports.
    PUT_PROFILE = "INSERT INTO profiles (owner, recipient, body) VALUES (?1, ?2, ?3)
        ON CONFLICT (owner, recipient) DO UPDATE SET body = excluded.body";
    PROFILE = "SELECT body FROM profiles WHERE owner = ?1 AND recipient = ?2";
    PROFILES = "SELECT recipient, body FROM profiles WHERE owner = ?1 AND recipient > ?2 ORDER BY recipient LIMIT ?3";
    RECIPIENTS_BY_ADDRESS = "SELECT recipient FROM profiles INDEXED BY profile_emails
        WHERE owner = ?1 AND json_valid(body) AND recipient > ?3
        AND CASE WHEN json_extract(body, '$.email.email') GLOB '*[^ -~]*' THEN '?'
        ELSE lower(json_extract(body, '$.email.email')) END = ?2
        UNION ALL SELECT recipient FROM profiles INDEXED BY profile_phones
        WHERE owner = ?1 AND json_valid(body) AND recipient > ?3 AND json_extract(body, '$.phone') = ?2
        ORDER BY recipient LIMIT ?4";
    RECIPIENTS_WITH_DEVICES = "SELECT DISTINCT recipient FROM devices WHERE owner = ?1 AND recipient > ?2
        ORDER BY recipient LIMIT ?3";
    SCAN_PROFILES = "SELECT seq, CAST(seq AS BLOB), CAST(body AS BLOB) FROM profiles WHERE seq > ?1 ORDER BY seq LIMIT ?2";
    REWRITE_PROFILE_PREFIX = "UPDATE profiles SET body = ?3 || substr(body, length(?2) + 1)
        WHERE seq = CAST(?1 AS INTEGER) AND substr(body, 1, length(?2)) = ?2";
    DROP_PROFILE = "DELETE FROM profiles WHERE owner = ?1 AND recipient = ?2";
    PUT_DEVICE = "INSERT INTO devices (owner, recipient, id, kind, app, token, body) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)
        ON CONFLICT (owner, recipient, id) DO UPDATE SET kind = excluded.kind, app = excluded.app,
            token = excluded.token, body = excluded.body";
    DROP_OTHER_TOKEN_HOLDERS = "DELETE FROM devices WHERE owner = ?1 AND token = ?2 AND kind = ?3 AND app IS ?4
        AND (recipient, id) <> (?5, ?6)";
    TOKEN_HOLDERS = "SELECT recipient, body FROM devices WHERE owner = ?1 AND token = ?2";
    APNS_TOKEN_HOLDERS = "SELECT recipient, body FROM devices INDEXED BY apns_tokens
        WHERE owner = ?1 AND lower(json_extract(body, '$.token.token')) = ?2 AND kind = 'apns' AND json_valid(body)";
    DEVICE = "SELECT body FROM devices WHERE owner = ?1 AND recipient = ?2 AND id = ?3";
    DEVICES = "SELECT body FROM devices WHERE owner = ?1 AND recipient = ?2 ORDER BY id";
    COUNT_DEVICES = "SELECT count(*) FROM devices WHERE owner = ?1 AND recipient = ?2";
    DROP_DEVICE = "DELETE FROM devices WHERE owner = ?1 AND recipient = ?2 AND id = ?3";
    DROP_DEVICES = "DELETE FROM devices WHERE owner = ?1 AND recipient = ?2";
    PUT_DEAD_TOKEN = "INSERT INTO dead_tokens (owner, id, place, heard_at, body) VALUES (?1, ?2, ?3, ?4, ?5)
        ON CONFLICT (owner, id) DO UPDATE SET place = excluded.place, heard_at = excluded.heard_at,
            body = excluded.body WHERE excluded.place > place";
    DEAD_TOKENS = "SELECT place, body FROM dead_tokens WHERE owner = ?1 AND place > ?2 ORDER BY place LIMIT ?3";
    DROP_DEAD_TOKEN = "DELETE FROM dead_tokens WHERE owner = ?1 AND place = ?2";
    DROP_EXPIRED_DEAD_TOKENS = "DELETE FROM dead_tokens WHERE seq IN
        (SELECT seq FROM dead_tokens WHERE heard_at < ?1 ORDER BY heard_at LIMIT ?2)";

    // Suppressions.
    PUT_SUPPRESSION = "INSERT INTO suppressions (owner, address, word, place, body) VALUES (?1, ?2, ?3, ?4, ?5)
        ON CONFLICT (address, word) DO UPDATE SET place = excluded.place, body = excluded.body";
    SUPPRESSIONS_OF_ADDRESS = "SELECT body FROM suppressions WHERE address = ?1";
    SUPPRESSION = "SELECT body FROM suppressions WHERE address = ?1 AND word = ?2";
    COUNT_SUPPRESSIONS = "SELECT count(*) FROM suppressions WHERE address = ?1";
    KEYED_SUPPRESSIONS_OF_ADDRESS = "SELECT word, body FROM suppressions WHERE address = ?1";
    DROP_SUPPRESSION = "DELETE FROM suppressions WHERE address = ?1 AND word = ?2";
    LIFT_SUPPRESSION = "DELETE FROM suppressions WHERE owner = ?1 AND address = ?2 AND word = ?3";
    SUPPRESSIONS = "SELECT place, body FROM suppressions WHERE owner = ?1 AND place < ?2
        ORDER BY place DESC LIMIT ?3";

    // Preferences.
    RECIPIENT_PREFERENCES = "SELECT body FROM preferences WHERE person = ?1";
    PUT_PREFERENCES = "INSERT INTO preferences (person, body) VALUES (?1, ?2)
        ON CONFLICT (person) DO UPDATE SET body = excluded.body";
    DROP_PREFERENCES = "DELETE FROM preferences WHERE person = ?1";
    // Documents.
    DOCUMENT = "SELECT body FROM documents WHERE id = ?1";
    DOCUMENT_STAMP = "SELECT stamp FROM documents WHERE id = ?1";
    PUT_DOCUMENT = "INSERT INTO documents (id, list, gone_at, stamp, body) VALUES (?1, ?2, ?3, ?4, ?5)
        ON CONFLICT (id) DO UPDATE SET gone_at = excluded.gone_at, stamp = excluded.stamp, body = excluded.body";
    SCAN_DOCUMENTS = "SELECT seq, id, stamp FROM documents WHERE seq > ?1 ORDER BY seq LIMIT ?2";
    REWRITE_DOCUMENT = "UPDATE documents SET stamp = ?3, body = ?4 WHERE id = ?1 AND stamp = ?2";
    DROP_DOCUMENT = "DELETE FROM documents WHERE id = ?1";
    LISTED_DOCUMENTS = "SELECT id FROM documents WHERE list = ?1 AND id > ?2 ORDER BY id LIMIT ?3";
    DROP_EXPIRED_DOCUMENTS = "DELETE FROM documents WHERE seq IN
        (SELECT seq FROM documents WHERE gone_at <= ?1 ORDER BY gone_at LIMIT ?2)";
    // The journal.
    REGISTER_SINK = "INSERT INTO sinks (name, named_at) VALUES (?1, ?2) ON CONFLICT (name) DO UPDATE SET named_at = ?2";
    DROP_STALE_SINKS = "DELETE FROM sinks WHERE name > '' AND named_at < ?1 RETURNING name";
    DROP_JOURNAL = "DELETE FROM journal WHERE sink = ?1";
    INCREMENT_SINKS_ADDED = "UPDATE sinks SET added = added + 1 WHERE name > '' AND (substr(name, -5) = ':seen') = ?1";
    ADD_CHANGE = "INSERT INTO journal SELECT name, added, ?1, ?2, ?3, ?4, ?5 FROM sinks
        WHERE name > '' AND (substr(name, -5) = ':seen') = ?6";
    CHANGES = "SELECT seq, notification, delivery, rev, state, at FROM journal WHERE sink = ?1 ORDER BY seq LIMIT 128";
    DROP_CHANGE = "DELETE FROM journal WHERE sink = ?1 AND seq = ?2";
    INCREMENT_SINK_PUBLISHED = "UPDATE sinks SET dropped = dropped + 1 WHERE name = ?1";
    SINK_LAG = "SELECT added - dropped FROM sinks WHERE name = ?1";
    // Pauses.
    PUT_PAUSE = "INSERT INTO pauses (id, body) VALUES (?1, ?2) ON CONFLICT (id) DO UPDATE SET body = excluded.body";
    PAUSE = "SELECT body FROM pauses WHERE id = ?1";
    PAUSES = "SELECT body FROM pauses ORDER BY id";
    DROP_PAUSE = "DELETE FROM pauses WHERE id = ?1";

    // Schedules.
    SCHEDULE = "SELECT body FROM schedules WHERE owner = ?1 AND name = ?2";
    COUNT_SCHEDULES = "SELECT count(*) FROM schedules WHERE owner = ?1";
    PUT_SCHEDULE = "INSERT INTO schedules (owner, name, look_at, body) VALUES (?1, ?2, ?3, ?4)
        ON CONFLICT (owner, name) DO UPDATE SET look_at = excluded.look_at, body = excluded.body";
    DROP_SCHEDULE = "DELETE FROM schedules WHERE owner = ?1 AND name = ?2";
    SCHEDULES = "SELECT name, body FROM schedules WHERE owner = ?1 AND name > ?2 ORDER BY name LIMIT ?3";
    DUE_SCHEDULES = "SELECT seq, body FROM schedules WHERE look_at <= ?1 ORDER BY look_at LIMIT ?2";
    POSTPONE_SCHEDULE_CHECK = "UPDATE schedules SET look_at = ?2 WHERE seq = ?1";
    NEXT_SCHEDULE_CHECK = "SELECT look_at FROM schedules WHERE look_at > ?1 ORDER BY look_at LIMIT 1";

    // Broadcasts.
    COUNT_BROADCASTS = "SELECT count(*) FROM broadcasts WHERE owner = ?1";
    ADD_BROADCAST = "INSERT INTO broadcasts (owner, id, rev, active, body) VALUES (?1, ?2, ?3, ?4, ?5)";
    ADD_BROADCAST_CONTENT = "INSERT INTO said (broadcast, body) VALUES (?1, ?2)";
    WRITE_BROADCAST = "UPDATE broadcasts SET rev = ?2, active = ?3, body = ?4 WHERE id = ?1 AND rev = ?2 - 1";
    DROP_BROADCAST = "DELETE FROM broadcasts WHERE id = ?1 AND rev = ?2 RETURNING seq";
    DROP_BROADCAST_CONTENT = "DELETE FROM said WHERE broadcast = ?1";
    BROADCAST = "SELECT body FROM broadcasts WHERE id = ?1 AND owner = ?2";
    BROADCAST_CONTENT = "SELECT s.body FROM broadcasts b JOIN said s ON s.broadcast = b.seq WHERE b.id = ?1 AND b.owner = ?2";
    BROADCASTS = "SELECT body FROM broadcasts WHERE owner = ?1 ORDER BY seq DESC";
    ACTIVE_BROADCASTS = "SELECT seq, body FROM broadcasts WHERE active = 1 AND seq > ?1 ORDER BY seq LIMIT ?2";
    PUT_AUDIENCE_CHUNK = "INSERT INTO audience_rows (broadcast, upload, chunk, body) VALUES (?1, ?2, ?3, ?4)
        ON CONFLICT (broadcast, upload, chunk) DO UPDATE SET body = excluded.body";
    AUDIENCE_CHUNK = "SELECT body FROM audience_rows WHERE broadcast = ?1 AND upload = ?2 AND chunk = ?3";
    CLEAR_AUDIENCE_CHUNKS = "DELETE FROM audience_rows WHERE broadcast = ?1 AND upload = ?2 AND chunk >= ?3 AND chunk < ?4";

    // Topics.
    TOPIC = "SELECT id, subscribers FROM topics WHERE owner = ?1 AND name = ?2 AND deleted = 0";
    TOPICS = "SELECT name, subscribers FROM topics WHERE owner = ?1 AND name > ?2 AND deleted = 0 ORDER BY name LIMIT ?3";
    ADD_TOPIC = "INSERT INTO topics (owner, name) VALUES (?1, ?2)";
    UPDATE_SUBSCRIBER_COUNT = "UPDATE topics SET subscribers = subscribers + ?2 WHERE id = ?1";
    DROP_EMPTY_TOPIC = "DELETE FROM topics WHERE id = ?1 AND NOT EXISTS (SELECT 1 FROM subscriptions WHERE topic = ?1)";
    MARK_TOPIC_DELETED = "UPDATE topics SET deleted = 1 WHERE id = ?1";
    FIRST_DELETED_TOPIC = "SELECT id FROM topics WHERE deleted = 1 LIMIT 1";
    ADD_SUBSCRIPTION = "INSERT OR IGNORE INTO subscriptions (topic, recipient, owner, name) VALUES (?1, ?2, ?3, ?4)";
    DROP_SUBSCRIPTION = "DELETE FROM subscriptions WHERE topic = ?1 AND recipient = ?2";
    DROP_SUBSCRIBERS = "DELETE FROM subscriptions WHERE topic = ?1 AND recipient IN
        (SELECT recipient FROM subscriptions WHERE topic = ?1 LIMIT ?2)";
    SUBSCRIBERS = "SELECT s.recipient,
            EXISTS (SELECT 1 FROM topic_mutes m WHERE m.owner = s.owner AND m.recipient = s.recipient AND m.name = s.name)
        FROM subscriptions s WHERE s.topic = ?1 AND s.recipient > ?2 ORDER BY s.recipient LIMIT ?3";
    RECIPIENT_SUBSCRIPTIONS = "SELECT s.name, EXISTS (SELECT 1 FROM subscriptions WHERE recipient = ?2
            AND topic = (SELECT id FROM topics t WHERE t.owner = ?1 AND t.name = s.name AND t.deleted = 0))
        FROM subscriptions s WHERE s.owner = ?1 AND s.recipient = ?2 AND s.name > ?3 ORDER BY s.name LIMIT ?4";
    RECIPIENT_TOPIC_IDS = "SELECT topic FROM subscriptions WHERE owner = ?1 AND recipient = ?2 LIMIT ?3";
    RECIPIENT_MUTES = "SELECT name, 1 FROM topic_mutes WHERE owner = ?1 AND recipient = ?2 AND name > ?3
        ORDER BY name LIMIT ?4";
    ADD_MUTE = "INSERT OR IGNORE INTO topic_mutes (owner, recipient, name) VALUES (?1, ?2, ?3)";
    DROP_MUTE = "DELETE FROM topic_mutes WHERE owner = ?1 AND recipient = ?2 AND name = ?3";
    DROP_MUTES = "DELETE FROM topic_mutes WHERE owner = ?1 AND recipient = ?2 AND name IN
        (SELECT name FROM topic_mutes WHERE owner = ?1 AND recipient = ?2 LIMIT ?3)";

    // Workflows.
    WORKFLOW_RECORD = "SELECT body FROM workflow_records WHERE id = ?1";
    WORKFLOW_RECORD_STAMP = "SELECT stamp FROM workflow_records WHERE id = ?1";
    PUT_WORKFLOW_RECORD = "INSERT INTO workflow_records (id, queue, due_at, stamp, body) VALUES (?1, ?2, ?3, ?4, ?5)
        ON CONFLICT (id) DO UPDATE SET queue = excluded.queue, due_at = excluded.due_at, stamp = excluded.stamp,
            body = excluded.body";
    SCAN_WORKFLOW_RECORDS = "SELECT seq, id, stamp FROM workflow_records WHERE seq > ?1 ORDER BY seq LIMIT ?2";
    REWRITE_WORKFLOW_RECORD = "UPDATE workflow_records SET stamp = ?3, body = ?4 WHERE id = ?1 AND stamp = ?2";
    DROP_WORKFLOW_RECORD = "DELETE FROM workflow_records WHERE id = ?1";
    DUE_WORKFLOW_RECORDS = "SELECT seq, id, body FROM workflow_records WHERE queue = ?1 AND due_at <= ?2
        ORDER BY due_at LIMIT ?3";
    POSTPONE_WORKFLOW_RECORD = "UPDATE workflow_records SET due_at = ?2 WHERE seq = ?1";
    NEXT_WORKFLOW_DUE = "SELECT queue, due_at FROM workflow_records WHERE queue >= ?1 ORDER BY queue, due_at LIMIT 1";
    JOIN_WORKFLOW_LIST = "INSERT OR IGNORE INTO workflow_lists (list, position, record) VALUES (?1, ?2, ?3)";
    LEAVE_WORKFLOW_LIST = "DELETE FROM workflow_lists WHERE list = ?1 AND position = ?2 AND record = ?3";
    WORKFLOW_LIST = "SELECT position, record FROM workflow_lists WHERE list = ?1 AND (position, record) > (?2, ?3)
        ORDER BY position, record LIMIT ?4";
    WORKFLOW_LIST_DESCENDING = "SELECT position, record FROM workflow_lists
        WHERE list = ?1 AND (position, record) < (?2, ?3) ORDER BY position DESC, record DESC LIMIT ?4";
    ADD_TO_WORKFLOW_COUNTER = "INSERT INTO workflow_counters (grp, name, value) VALUES (?1, ?2, ?3)
        ON CONFLICT (grp, name) DO UPDATE SET value = value + excluded.value RETURNING value";
    DROP_WORKFLOW_COUNTER = "DELETE FROM workflow_counters WHERE grp = ?1 AND name = ?2";
    WORKFLOW_COUNTERS = "SELECT name, value FROM workflow_counters WHERE grp = ?1";

    // Cap reservations and digest slots.
    RESERVATION = "SELECT latest FROM cap_places WHERE ledger = ?1 AND reservation = ?2";
    NTH_LATEST_RESERVATION = "SELECT latest FROM cap_places WHERE ledger = ?1 AND latest > ?2 AND latest <= ?3
        ORDER BY latest DESC LIMIT 1 OFFSET ?4";
    FIRST_IN_FLIGHT_RESERVATION = "SELECT latest FROM cap_places WHERE ledger = ?1 AND latest > ?2 ORDER BY latest LIMIT 1";
    LATEST_RESERVATION = "SELECT max(latest) FROM cap_places WHERE ledger = ?1";
    RAISE_RESERVATION = "INSERT INTO cap_places (ledger, reservation, latest, gone_at) VALUES (?1, ?2, ?3, ?3 + ?4)
        ON CONFLICT (ledger, reservation) DO UPDATE SET latest = max(latest, ?3), gone_at = max(latest, ?3) + ?4";
    DROP_LEDGER = "DELETE FROM cap_places WHERE ledger = ?1";
    CONFIRM_RESERVATION = "UPDATE cap_places SET gone_at = gone_at - (latest - ?3), latest = ?3
        WHERE ledger = ?1 AND reservation = ?2 AND latest > ?3";
    COUNT_RESERVATIONS = "SELECT count(*) FROM cap_places WHERE ledger = ?1 AND latest > ?2";
    DROP_OLDEST_RESERVATIONS = "DELETE FROM cap_places WHERE seq IN
        (SELECT seq FROM cap_places WHERE ledger = ?1 AND latest > ?2 ORDER BY latest LIMIT ?3)";
    DROP_RESERVATION = "DELETE FROM cap_places WHERE ledger = ?1 AND reservation = ?2";
    DROP_EXPIRED_RESERVATIONS = "DELETE FROM cap_places WHERE seq IN
        (SELECT seq FROM cap_places WHERE gone_at <= ?1 ORDER BY gone_at LIMIT ?2)";
    OPEN_SLOT = "SELECT until, items FROM gather_slots WHERE grp = ?1 AND open = 1";
    LAST_SLOT_END = "SELECT max(until) FROM gather_slots WHERE grp = ?1";
    CLOSE_SLOTS = "UPDATE gather_slots SET open = 0 WHERE grp = ?1 AND open = 1";
    PUT_SLOT = "INSERT INTO gather_slots (grp, until, due_at, open, items, tenant, environment)
        VALUES (?1, ?2, ?2, ?3, 0, ?4, ?5) ON CONFLICT (grp, until) DO UPDATE SET due_at = excluded.due_at";
    UPDATE_SLOT_COUNT = "UPDATE gather_slots SET items = ?3, open = NOT ?4, due_at = iif(?4, ?5, due_at)
        WHERE grp = ?1 AND until = ?2";
    PUT_SLOT_ITEM = "INSERT OR IGNORE INTO gathered (grp, until, item) VALUES (?1, ?2, ?3)";
    DROP_SLOT_ITEM = "DELETE FROM gathered WHERE grp = ?1 AND until = ?2 AND item = ?3";
    DROP_EMPTY_SLOT = "DELETE FROM gather_slots WHERE grp = ?1 AND until = ?2
        AND NOT EXISTS (SELECT 1 FROM gathered WHERE grp = ?1 AND until = ?2)";
    POSTPONE_SLOT = "UPDATE gather_slots SET due_at = ?3 WHERE grp = ?1 AND until = ?2";
    DUE_SLOTS = "SELECT grp, until, tenant, environment FROM gather_slots WHERE due_at <= ?1 ORDER BY due_at LIMIT ?2";
    NEXT_SLOT_DUE_AT = "SELECT due_at FROM gather_slots WHERE due_at > ?1 ORDER BY due_at LIMIT 1";
    SLOT_ITEMS = "SELECT item FROM gathered WHERE grp = ?1 AND until = ?2 LIMIT ?3";
}

/// Counts all notifications by scanning an index. Use it only for progress reports, and only with a history store,
/// which keeps the table small.
pub const COUNT_NOTIFICATIONS: &str = "SELECT count(*) FROM notifications";

/// Run when the database is opened. The previous process's claims are known to be dead, because its lock was released.
pub const EXPIRE_ALL_LEASES: &str = "UPDATE claims SET lease_until = min(lease_until, ?1), lease_ms = 0";

#[cfg(test)]
mod tests {
    use rusqlite::Connection;

    use super::super::schema;
    use super::ALL;

    /// Scans of tables that are inherently small or read in full: configured lanes, pauses (at most 256).
    const SMALL_TABLE_SCANS: &[&str] = &["SCAN lanes USING INDEX sqlite_autoindex_lanes_1", "SCAN pauses"];

    /// Scans in index order with a LIMIT, which read no more rows than they return.
    const BOUNDED_SCANS: &[(&str, &str)] = &[
        ("HELD", "SCAN claims USING INDEX claim_lapses"),
        ("OLDEST_UNKNOWN", "SCAN deliveries USING COVERING INDEX unknown_ages"),
        ("TRIM_OUTBOX", "SCAN outbox"),
    ];

    #[test]
    fn no_statement_scans_a_table() {
        let conn = Connection::open_in_memory().unwrap();
        schema::create_tables(&conn).unwrap();
        schema::stabilize_query_plans(&conn, 1).unwrap();
        for (name, sql) in ALL {
            let mut statement = conn.prepare(&format!("EXPLAIN QUERY PLAN {sql}")).unwrap();
            let parameters: Vec<i64> = vec![1; statement.parameter_count()];
            let plan: Vec<String> = statement
                .query_map(rusqlite::params_from_iter(parameters), |row| row.get(3))
                .unwrap()
                .collect::<Result<_, _>>()
                .unwrap();
            for line in &plan {
                let is_allowed = SMALL_TABLE_SCANS.contains(&line.as_str())
                    || BOUNDED_SCANS.contains(&(*name, line.as_str()))
                    || (line.starts_with("SCAN") && line.contains("CONSTANT ROW"))
                    || line.as_str() == "SCAN (subquery-1)";
                assert!(is_allowed || !line.contains("SCAN"), "{name}: {plan:?}");
                assert!(!line.contains("TEMP B-TREE"), "{name} sorts: {plan:?}");
            }
        }
    }
}
