-- Replaces the tombstones of moved records with the records.
-- KEYS[2..]: the notifications. ARGV[6]: now. ARGV[7..], per item: the revision that the tombstone must have, the
-- record's value, its index terms, and the numbers of duplicate lines and of attachments. Then the duplicate lines, per
-- delivery its value and receipt deadline, and per attachment its digest and content.
-- Returns per item 1 if the record exists now, else 0.
local answers, at = {}, 7
local fence_floor = tonumber(shard_state[3] or '0')

local function restore_delivery(id, raw, receipt_until)
  local state, flags, ended, rev = unpack_struct(${delivery.STATE-REV.format}, raw, ${delivery.STATE})
  -- Every claim raises the rev by one, and the fence by one above the floor, so no earlier fence is higher than this.
  local fence = pack(${delivery.FENCE.format}, fence_floor + rev)
  write(root .. 'd' .. id, sub(raw, 1, ${delivery.FENCE.offset}) .. fence .. sub(raw, ${delivery.FENCE.last} + 1))
  count_state(state, lane_of(raw), 1)
  if state == ${state.unknown} then call('ZADD', root .. 'unknown', int(ended), id) end
  if has_flag(flags, ${FLAG_AWAITS_RECEIPT}) then call('ZADD', root .. 'receipts', receipt_until, id) end
end

local function restore_index(nid, raw, terms)
  for from = 1, #terms, ${INDEX_TERM_LEN} do
    local term = sub(terms, from, from + ${INDEX_TERM_LEN} - 1)
    if sub(term, ${index_entry.KIND.range}) == 'n' then
      index_phone(raw, nid, term)
    else
      index_entry(sub(raw, ${notification.POSITION.range}), ${RESTORED_ORDINAL}, term, nid)
    end
  end
  local state, held, ended = unpack_struct(${notification.STATE-ENDED_AT.format}, raw, ${notification.STATE})
  index_state(raw, state, nid)
  schedule_expiry(raw, nid, ended, held)
  call('HINCRBY', root .. 'live', int(RESTORED_EPOCH), 1)
end

local function restore_attachment(nid, digest, content)
  call('HSETNX', root .. 'att' .. digest, 'content', content)
  call('HSET', root .. 'att' .. digest, nid, '')
end

-- A restored record must stay for a while, so its change is tracked even if no mover is running.
if not mover_seen_at then
  mover_seen_at = int(clock())
  write(root .. 'mover', mover_seen_at)
end
for item = 2, #KEYS do
  local key, nid, raw = KEYS[item], sub(KEYS[item], #root + 2), ARGV[at + 1]
  local deliveries, lines_at = byte(raw, ${notification.DELIVERY_COUNT}), at + 5
  local deliveries_at = lines_at + ARGV[at + 3]
  local attachments_at = deliveries_at + 2 * deliveries
  local next_at = attachments_at + 2 * ARGV[at + 4]
  local exists = written[key] or call('EXISTS', key) == 1
  if not exists and moved_revision(call('HGET', tombstone_key(nid, buckets), nid)) == tonumber(ARGV[at]) then
    delete_tombstone(nid)
    write(key, raw)
    restore_index(nid, raw, ARGV[at + 2])
    call_chunked('RPUSH', root .. 'r' .. nid, { unpack(ARGV, lines_at, deliveries_at - 1) })
    for nth = 1, deliveries do
      local from = deliveries_at + 2 * (nth - 1)
      restore_delivery(delivery_id(raw, nth), ARGV[from], ARGV[from + 1])
    end
    for from = attachments_at, next_at - 1, 2 do restore_attachment(nid, ARGV[from], ARGV[from + 1]) end
    changed[nid], exists = tonumber(ARGV[6]), true
  end
  answers[item - 1], at = exists and 1 or 0, next_at
end
save_tombstone_counts()
return { finish(), answers }
