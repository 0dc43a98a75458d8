-- The record store. Autovacuum's default waits until a fifth of a table is dead, and then works too slowly to catch up.
CREATE TABLE belfry_items (
    due_at bigint,
    queue  smallint,
    key    bytea PRIMARY KEY,
    body   bytea NOT NULL
) WITH (
    autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_threshold = 5000, autovacuum_vacuum_cost_limit = 2000,
    vacuum_index_cleanup = on, vacuum_truncate = off
);
-- Bodies arrive encrypted, so they do not compress.
ALTER TABLE belfry_items ALTER body SET STORAGE EXTERNAL, ALTER body SET STATISTICS 0;
CREATE INDEX belfry_items_due ON belfry_items (queue, due_at) WHERE queue IS NOT NULL;

-- An entry is the list's key, the position (4 bytes, big-endian) and the record's key.
CREATE TABLE belfry_list_entries (
    entry bytea PRIMARY KEY
) WITH (
    autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_threshold = 5000, autovacuum_vacuum_cost_limit = 2000,
    autovacuum_vacuum_insert_scale_factor = 0.02, vacuum_index_cleanup = on, vacuum_truncate = off
);

-- `counter` is the group's key and the name. A counter's value is the sum of its rows: a writer that finds them locked
-- adds another instead of waiting, and a later writer merges them.
CREATE TABLE belfry_counters (
    value   bigint NOT NULL,
    counter bytea  NOT NULL
) WITH (
    autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_threshold = 5000, autovacuum_vacuum_cost_limit = 2000,
    vacuum_index_cleanup = on, vacuum_truncate = off, fillfactor = 90
);
CREATE INDEX ON belfry_counters (counter);

-- The calls are functions, because a function takes one round trip and keeps its plans, even behind PgBouncer. Their
-- statements reach tables only through `= ANY`, correlated subqueries and row ids, so the planner has no join order to
-- get wrong while a table is empty.

-- `expected` is the database's id and the installation's, or null if the caller is not bound.
CREATE OR REPLACE FUNCTION belfry_check_identity(expected text[]) RETURNS void LANGUAGE plpgsql STABLE AS $$
BEGIN
    PERFORM FROM belfry_identity WHERE is_only_row AND ARRAY[database_id, installation] = expected;
    IF NOT FOUND AND expected IS NOT NULL THEN
        RAISE object_not_in_prerequisite_state
            USING MESSAGE = 'the database was replaced, or another installation took it over';
    END IF;
END $$;

-- Starts a durable write. It locks the keys' partitions, which also covers keys that have no row yet. Writers lock in
-- the same order and wait for nothing else but a lease, which never waits, so they cannot deadlock.
CREATE OR REPLACE FUNCTION belfry_lock_items(keys bytea[]) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF current_setting('transaction_isolation') <> 'read committed' THEN
        RAISE invalid_transaction_state
            USING MESSAGE = 'history.records needs default_transaction_isolation = ''read committed'' for this role';
    END IF;
    IF current_setting('synchronous_commit') = 'off' THEN
        SET LOCAL synchronous_commit = on;
    END IF;
    PERFORM pg_advisory_xact_lock(x'42454c05'::integer, number)
    FROM (SELECT get_byte(key, 0) * 256 + get_byte(key, 1) AS number FROM unnest(keys) key ORDER BY 1) partitions;
END $$;

-- Applies transactions in order, and returns whether each is done. `keys` are distinct. The `write_` arrays have one
-- element per write, and `last_writes` has the index of each transaction's last. Changes to lists and counters name
-- their transaction by index.
CREATE OR REPLACE FUNCTION belfry_commit_items(
    expected_identity text[], keys bytea[], last_writes integer[],
    write_key_indexes integer[], write_stamps bytea[], write_bodies bytea[], write_queues smallint[],
    write_due_times bigint[],
    entry_transactions integer[], entries bytea[], entry_joins boolean[],
    counter_transactions integer[], counters bytea[], counter_deltas bigint[]
) RETURNS boolean[] LANGUAGE plpgsql AS $$
DECLARE
    -- By key: its current stamp, and the last write that was applied to it.
    stamps bytea[];
    final_writes integer[] := array_fill(NULL::integer, ARRAY[cardinality(keys)]);
    -- By transaction.
    applied boolean[];
    done boolean[];
    first_write integer := 1;
    is_expected boolean;
    is_repeated boolean;
BEGIN
    PERFORM belfry_check_identity(expected_identity), belfry_lock_items(keys);
    stamps := ARRAY(
        SELECT coalesce((SELECT substr(body, 1, 16) FROM belfry_items WHERE key = wanted), '') FROM unnest(keys) wanted);

    FOR t IN 1..cardinality(last_writes) LOOP
        is_expected := true;
        is_repeated := true;
        FOR w IN first_write..last_writes[t] LOOP
            is_expected := is_expected AND stamps[write_key_indexes[w]] = write_stamps[w];
            is_repeated := is_repeated AND stamps[write_key_indexes[w]] = substr(write_bodies[w], 1, 16);
        END LOOP;
        IF is_expected THEN
            FOR w IN first_write..last_writes[t] LOOP
                stamps[write_key_indexes[w]] := substr(write_bodies[w], 1, 16);
                final_writes[write_key_indexes[w]] := w;
            END LOOP;
        END IF;
        applied[t] := is_expected;
        done[t] := is_expected OR is_repeated;
        first_write := last_writes[t] + 1;
    END LOOP;

    INSERT INTO belfry_items (key, body, queue, due_at)
    SELECT key, write_bodies[w], write_queues[w], write_due_times[w]
    FROM unnest(keys, final_writes, stamps) AS final (key, w, stamp) WHERE w IS NOT NULL AND stamp <> ''
    ON CONFLICT (key) DO UPDATE SET body = excluded.body, queue = excluded.queue, due_at = excluded.due_at;
    IF '' = ANY(stamps) THEN
        DELETE FROM belfry_items
        WHERE key = ANY(ARRAY(SELECT key FROM unnest(keys, stamps) AS final (key, stamp) WHERE stamp = ''));
    END IF;

    IF cardinality(entries) > 0 THEN
        WITH final AS (
            SELECT DISTINCT ON (entry) entry, is_join
            FROM unnest(entry_transactions, entries, entry_joins) WITH ORDINALITY AS change (t, entry, is_join, number)
            WHERE applied[t] ORDER BY entry, number DESC
        ), deleted AS (
            DELETE FROM belfry_list_entries WHERE entry = ANY(ARRAY(SELECT entry FROM final WHERE NOT is_join))
        )
        INSERT INTO belfry_list_entries SELECT entry FROM final WHERE is_join ON CONFLICT DO NOTHING;
    END IF;

    -- A counter's only unlocked row is updated in place. Otherwise its unlocked rows are replaced with their sum. A
    -- locked row may be too new for this statement to change, so the sum uses what was really updated and deleted.
    IF cardinality(counters) > 0 THEN
        WITH changes AS (
            SELECT counter, delta, ids, coalesce(cardinality(ids) = 1 AND total + delta <> 0, false) AS is_in_place
            FROM (
                SELECT counter, sum(delta)::bigint AS delta
                FROM unnest(counter_transactions, counters, counter_deltas) AS change (t, counter, delta)
                WHERE applied[t] GROUP BY counter HAVING sum(delta) <> 0
            ) deltas, LATERAL (
                SELECT array_agg(ctid) AS ids, sum(value)::bigint AS total
                FROM (SELECT ctid, value FROM belfry_counters WHERE counter = deltas.counter FOR UPDATE SKIP LOCKED) rows
            ) unlocked
        ), updated AS (
            UPDATE belfry_counters stored SET value = value + delta FROM changes
            WHERE is_in_place AND stored.ctid = ids[1] RETURNING stored.counter, -delta
        ), deleted AS (
            DELETE FROM belfry_counters WHERE ctid = ANY(ARRAY(SELECT unnest(ids) FROM changes WHERE NOT is_in_place))
            RETURNING counter, value
        )
        INSERT INTO belfry_counters (counter, value)
        SELECT counter, sum(delta)
        FROM (SELECT counter, delta FROM changes UNION ALL TABLE updated UNION ALL TABLE deleted) parts
        GROUP BY counter HAVING sum(delta) <> 0;
    END IF;
    RETURN done;
END $$;

CREATE OR REPLACE FUNCTION belfry_get_items(expected_identity text[], keys bytea[])
RETURNS SETOF bytea LANGUAGE plpgsql STABLE AS $$
BEGIN
    PERFORM belfry_check_identity(expected_identity);
    RETURN QUERY SELECT coalesce((SELECT body FROM belfry_items WHERE key = wanted), '') FROM unnest(keys) wanted;
END $$;

-- Returns one row per queue, and ignores what is due before the queue's `scan_starts`.
CREATE OR REPLACE FUNCTION belfry_take_due_items(
    expected_identity text[], queues smallint[], limits integer[], scan_starts bigint[], due_by bigint, retry_at bigint
) RETURNS TABLE (keys bytea[], bodies bytea[], next_due bigint) LANGUAGE plpgsql AS $$
BEGIN
    PERFORM belfry_check_identity(expected_identity);
    FOR q IN 1..cardinality(queues) LOOP
        keys := '{}';
        bodies := '{}';
        SELECT due_at INTO next_due FROM belfry_items
        WHERE queue = queues[q] AND due_at >= scan_starts[q] ORDER BY due_at LIMIT 1;
        IF next_due <= due_by THEN
            SET LOCAL synchronous_commit = off;
            WITH leased AS (
                UPDATE belfry_items SET due_at = retry_at WHERE ctid = ANY(ARRAY(
                    SELECT ctid FROM belfry_items WHERE queue = queues[q] AND due_at BETWEEN next_due AND due_by
                    ORDER BY due_at LIMIT limits[q] FOR UPDATE SKIP LOCKED))
                RETURNING key, body
            )
            SELECT coalesce(array_agg(key), '{}'), coalesce(array_agg(body), '{}') INTO keys, bodies FROM leased;
            SELECT due_at INTO next_due FROM belfry_items
            WHERE queue = queues[q] AND due_at >= next_due ORDER BY due_at LIMIT 1;
        END IF;
        RETURN NEXT;
    END LOOP;
END $$;

-- Returns one page per range. Both bounds are exclusive.
CREATE OR REPLACE FUNCTION belfry_list_items(
    expected_identity text[], lows bytea[], highs bytea[], descending boolean[], limits integer[]
) RETURNS SETOF bytea[] LANGUAGE plpgsql STABLE AS $$
BEGIN
    PERFORM belfry_check_identity(expected_identity);
    RETURN QUERY SELECT CASE WHEN is_descending
        THEN ARRAY(SELECT entry FROM belfry_list_entries WHERE entry > low AND entry < high ORDER BY 1 DESC LIMIT size)
        ELSE ARRAY(SELECT entry FROM belfry_list_entries WHERE entry > low AND entry < high ORDER BY 1 LIMIT size) END
    FROM unnest(lows, highs, descending, limits) AS page (low, high, is_descending, size);
END $$;

-- Returns one row per group. No UTF-8 name starts with the byte 0xff.
CREATE OR REPLACE FUNCTION belfry_get_counters(expected_identity text[], group_keys bytea[])
RETURNS TABLE (names bytea[], totals bigint[]) LANGUAGE plpgsql STABLE AS $$
BEGIN
    PERFORM belfry_check_identity(expected_identity);
    RETURN QUERY SELECT whole_group.* FROM unnest(group_keys) group_key, LATERAL (
        SELECT coalesce(array_agg(substr(counter, 13)), '{}'), coalesce(array_agg(total), '{}') FROM (
            SELECT counter, sum(value)::bigint AS total FROM belfry_counters
            WHERE counter >= group_key AND counter < group_key || '\xff'::bytea GROUP BY counter HAVING sum(value) <> 0
        ) sums
    ) whole_group;
END $$;

-- One plan per statement, which uses an index whatever the statistics say.
DO $$
DECLARE
    name text;
BEGIN
    FOREACH name IN ARRAY ARRAY['commit_items', 'get_items', 'take_due_items', 'list_items', 'get_counters'] LOOP
        EXECUTE format(
            'ALTER FUNCTION belfry_%s SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
             SET enable_bitmapscan = off SET enable_hashjoin = off SET enable_mergejoin = off SET jit = off
             SET max_parallel_workers_per_gather = 0 SET lock_timeout = 10000', name);
    END LOOP;
END $$;
