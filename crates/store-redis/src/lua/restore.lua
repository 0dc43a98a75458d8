-- Replaces the tombstones of moved records with the records.
-- KEYS[2..]: the notifications. ARGV[6]: now. ARGV[7..], per item: the revision that the tombstone must have, and the
-- arguments of `insert_record`.
-- Returns per item 1 if the record exists now, else 0.

local answers, at = {}, 7

-- A restored record must stay for a while, so its change is tracked even if no mover is running.
if not mover_seen_at then
  mover_seen_at = int(clock())
  write(root .. 'mover', mover_seen_at)
end

for item = 2, #KEYS do
  local key, nid = KEYS[item], sub(KEYS[item], #root + 2)
  local exists = written[key] or call('EXISTS', key) == 1
  if not exists and moved_revision(call('HGET', tombstone_key(nid, buckets), nid)) == tonumber(ARGV[at]) then
    delete_tombstone(nid)
    insert_record(key, at + 1, tonumber(shard_state[3] or '0'))
    changed[nid], exists = tonumber(ARGV[6]), true
  end
  answers[item - 1], at = exists and 1 or 0, record_args_end(at + 1)
end
save_tombstone_counts()
return { finish(), answers }
