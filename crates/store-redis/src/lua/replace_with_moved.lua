-- Replaces unchanged records with tombstones that say that they are in the history store.
-- KEYS[2..]: the notifications. ARGV[6]: now, capped as in purge.lua. ARGV[7..]: one moved tombstone per item.
-- Returns per item 1 if the notification now has that tombstone, else 0.
local answers, moved, is_moved, moved_by_epoch, last_ended = {}, {}, {}, {}, 0
local MAX_KEPT, MIN_DRAINED, SWEEP_ROUNDS = 32, 16, 3
local KEYS_PER_DELETE = 1000
local keys_to_delete = {}

local function replace(nid, raw, heads, revs, tombstone)
  local ordinal, _, _, ended, _, duplicates =
    unpack_struct(${notification.ORDINAL-DUPLICATES.format}, raw, ${notification.ORDINAL})
  if not revs or revs + duplicates ~= moved_revision(tombstone) then return false end
  put_tombstone(nid, tombstone)
  delete_record(nid, raw, heads, keys_to_delete)
  local epoch = floor(ordinal / EPOCH)
  moved[#moved + 1], is_moved[nid], moved_by_epoch[epoch] = nid, true, (moved_by_epoch[epoch] or 0) + 1
  if ended > last_ended then last_ended = ended end
  return true
end

-- Most epochs soon lose all their records and are deleted whole. `drained` counts the records that have left each of
-- the others since it was last compacted. Once that is worth a compaction, `draining` has the time at which the last
-- one left, and take_movable.lua compacts the epoch when no more follow.
local function leave_epoch(epoch, moved_count)
  local name = int(epoch)
  local left = call('HINCRBY', root .. 'live', name, int(-moved_count))
  if epoch == RESTORED_EPOCH then return end
  local drained = call('HINCRBY', root .. 'drained', name, int(moved_count))
  if left <= 0 and (drained >= MIN_DRAINED or not is_open_epoch(epoch)) then
    drop_epoch(name)
  elseif drained >= MIN_DRAINED and drained * 4 >= left then
    call('ZADD', root .. 'draining', int(clock()), name)
  end
end

local function stays_listed(entry, nid)
  return not is_moved[nid] and is_current_entry(entry, nid)
end

-- The records are read before the first write, so that a damaged one cannot fail the script halfway.
local raws, heads_by_item, revs_by_item = KEYS[2] and call('MGET', unpack(KEYS, 2)) or {}, {}, {}
for item, raw in ipairs(raws) do
  if raw then heads_by_item[item], revs_by_item[item] = read_heads(raw) end
end
for item, raw in ipairs(raws) do
  local nid, tombstone = sub(KEYS[item + 1], #root + 2), ARGV[item + 6]
  local is_replaced
  if raw and not is_moved[nid] then
    is_replaced = replace(nid, raw, heads_by_item[item], revs_by_item[item], tombstone)
  else
    is_replaced = call('HGET', tombstone_key(nid, buckets), nid) == tombstone
  end
  answers[item] = is_replaced and 1 or 0
end
for first = 1, #keys_to_delete, KEYS_PER_DELETE do
  call('DEL', unpack(keys_to_delete, first, math.min(first + KEYS_PER_DELETE - 1, #keys_to_delete)))
end
if #moved > 0 then
  call_chunked('ZREM', root .. 'moving', moved)
  for epoch, moved_count in pairs(moved_by_epoch) do leave_epoch(epoch, moved_count) end
  trim_expiry_list('ends', last_ended, MAX_KEPT, stays_listed)
  trim_content_lists(last_ended, MAX_KEPT, stays_listed)
  -- A purge sweeps in proportion to the records that it deletes, which are few when records move.
  sweep_phone_index(4 * #moved)
  sweep_tombstones(math.min(tonumber(ARGV[6]), clock()), math.ceil(#moved * SWEEP_ROUNDS / BUCKET_CAPACITY), math.huge)
  save_tombstone_counts()
end
return { finish(), answers }
