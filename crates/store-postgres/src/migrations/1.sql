-- Times are Unix milliseconds. The partitioned tables have one partition per UTC day of expiry, so no constraint can
-- keep a record unique; writers lock its id instead.

CREATE TABLE belfry_records (
    expires_at         bigint   NOT NULL,
    created_at         bigint   NOT NULL,
    position           bigint   NOT NULL,
    revision           bigint   NOT NULL,
    -- Hash of the tenant and environment.
    owner              bigint   NOT NULL,
    dedup_until        bigint   NOT NULL,
    content_expires_at bigint,
    receipt_due_at     bigint,
    oldest_unknown_at  bigint,
    -- The archiver's lease.
    leased_until       bigint,
    unknown_count      integer  NOT NULL,
    parked_count       integer  NOT NULL,
    is_restored        boolean  NOT NULL DEFAULT false,
    id                 bytea    NOT NULL,
    state              text     NOT NULL,
    fingerprint        bytea    NOT NULL,
    -- Hashes of the searchable values that have a row in belfry_record_keys, and of those that do not.
    keys               bigint[] NOT NULL,
    attributes         bigint[] NOT NULL,
    duplicates         bytea,
    body               bytea    NOT NULL
) PARTITION BY RANGE (expires_at);
-- Bodies arrive compressed.
ALTER TABLE belfry_records ALTER body SET STORAGE EXTERNAL;
CREATE INDEX ON belfry_records (id);
-- With expires_at in the index, a search skips expired rows without reading them.
CREATE INDEX ON belfry_records (owner, position, expires_at);
CREATE INDEX ON belfry_records (expires_at, id);
CREATE INDEX ON belfry_records (receipt_due_at) WHERE receipt_due_at IS NOT NULL AND NOT is_restored;
CREATE INDEX ON belfry_records (unknown_count, parked_count, oldest_unknown_at, expires_at)
    WHERE unknown_count + parked_count > 0 AND NOT is_restored;

-- One row for each value that finds a record: a delivery id, an address, a reference, and so on.
CREATE TABLE belfry_record_keys (
    expires_at bigint NOT NULL,
    key        bigint NOT NULL,
    position   bigint NOT NULL,
    id         bytea  NOT NULL
) PARTITION BY RANGE (expires_at);
CREATE INDEX ON belfry_record_keys (key, position, expires_at);

CREATE TABLE belfry_contents (
    expires_at  bigint NOT NULL,
    created_at  bigint NOT NULL,
    id          bytea  NOT NULL,
    -- The attachments' ids, concatenated.
    attachments bytea  NOT NULL,
    inputs      bytea  NOT NULL
) PARTITION BY RANGE (expires_at);
ALTER TABLE belfry_contents ALTER inputs SET STORAGE EXTERNAL;
CREATE INDEX ON belfry_contents (expires_at, id);

-- An attachment is stored once, and deleted with its last use.
CREATE TABLE belfry_attachments (
    id      bytea PRIMARY KEY,
    content bytea NOT NULL
);
ALTER TABLE belfry_attachments ALTER content SET STORAGE EXTERNAL;

CREATE TABLE belfry_attachment_uses (
    expires_at bigint NOT NULL,
    created_at bigint NOT NULL,
    id         bytea  NOT NULL,
    attachment bytea  NOT NULL
);
CREATE INDEX ON belfry_attachment_uses (expires_at, id);
CREATE INDEX ON belfry_attachment_uses (attachment);

CREATE TABLE belfry_erasures (
    id          bytea  PRIMARY KEY,
    created_at  bigint NOT NULL,
    expires_at  bigint NOT NULL,
    dedup_until bigint NOT NULL,
    state       text   NOT NULL,
    fingerprint bytea  NOT NULL
);
CREATE INDEX ON belfry_erasures (expires_at);

-- The positions of the records accepted in each five-minute period, so that a search by time starts at the right place.
CREATE TABLE belfry_accept_periods (
    period       bigint PRIMARY KEY,
    min_position bigint NOT NULL,
    max_position bigint NOT NULL,
    expires_at   bigint NOT NULL
);

-- The same for each second, because a busy period holds more records than one search examines. Only the first and the
-- last period of a search are read from here.
CREATE TABLE belfry_accept_seconds (
    period       bigint NOT NULL REFERENCES belfry_accept_periods ON DELETE CASCADE,
    second       bigint NOT NULL,
    min_position bigint NOT NULL,
    max_position bigint NOT NULL,
    PRIMARY KEY (period, second)
);
