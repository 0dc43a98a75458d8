-- The change log. Bodies are encrypted with a key that only the live store has.
CREATE TABLE belfry_changes (
    version          bigint  NOT NULL,
    partition        integer NOT NULL,
    previous_version bigint  NOT NULL,
    expires_at       bigint  NOT NULL,
    body             bytea   NOT NULL,
    PRIMARY KEY (version, partition)
);
CREATE INDEX ON belfry_changes (expires_at);
