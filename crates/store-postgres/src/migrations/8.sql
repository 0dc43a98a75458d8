-- A call that leases nothing, such as the probe's, now reads the heads of all its queues in one statement. There are
-- about 200 queues, and starting a statement costs several times more than reading a head.

-- Returns one row per queue, and ignores what is due before the queue's `scan_starts`.
CREATE OR REPLACE FUNCTION belfry_take_due_items(
    expected_identity text[], queues smallint[], limits integer[], scan_starts bigint[], due_by bigint, retry_at bigint
) RETURNS TABLE (keys bytea[], bodies bytea[], next_due bigint) LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET jit = off SET max_parallel_workers_per_gather = 0 SET lock_timeout = 10000 AS $$
BEGIN
    PERFORM belfry_check_identity(expected_identity);
    IF 0 = ALL(limits) THEN
        RETURN QUERY SELECT '{}'::bytea[], '{}'::bytea[], (
            SELECT due_at FROM belfry_items WHERE queue = scan.queue AND due_at >= scan.start ORDER BY due_at LIMIT 1
        ) FROM unnest(queues, scan_starts) AS scan (queue, start);
        RETURN;
    END IF;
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
