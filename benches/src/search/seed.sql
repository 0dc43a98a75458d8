-- The sample's rows, numbered from the oldest. A search key that many rows share, such as a template's, stays the same
-- in every copy. The others, such as an address's, are changed, so that they still find only one record.
CREATE UNLOGGED TABLE bench_sample AS
WITH shared AS (
    SELECT coalesce(array_agg(key), '{}') AS keys
    FROM (SELECT key FROM belfry_record_keys GROUP BY key HAVING count(*) > 20) frequent
)
SELECT r.*,
       row_number() OVER (ORDER BY r.position) - 1 AS sample_number,
       min(r.position) OVER () AS first_position,
       ARRAY(SELECT key FROM unnest(r.keys) key WHERE key = ANY(shared.keys)) AS shared_keys,
       ARRAY(SELECT key FROM unnest(r.keys) key WHERE key <> ALL(shared.keys)) AS own_keys
FROM belfry_records r, shared;
ANALYZE bench_sample;
