-- Removes the search index entries of deleted records. `live` has each epoch's record count, and `thin` the epochs that
-- are being compacted. `drained` and `draining` are described in replace_with_moved.lua.
local MAX_COMPACTED_ENTRIES = 2048

-- Whether new records still join the epoch.
local function is_open_epoch(epoch)
  return floor(tonumber(shard_state[5] or '0') / EPOCH) == tonumber(epoch)
end

-- Deletes the index of an epoch that has no records.
local function drop_epoch(epoch)
  local texts = {}
  for bucket = 0, BUCKETS - 1 do texts[bucket + 1] = root .. 'x' .. epoch .. ':' .. int(bucket) end
  call('UNLINK', unpack(texts))
  call('HDEL', root .. 'thin', epoch)
  call('HDEL', root .. 'drained', epoch)
  call('ZREM', root .. 'draining', epoch)
  if is_open_epoch(epoch) then return end
  call('HDEL', root .. 'live', epoch)
  call('ZREM', root .. 'epochs', epoch)
end

-- Restored records are counted under this epoch, which has no index keys.
local RESTORED_EPOCH = floor(${RESTORED_ORDINAL} / EPOCH)

-- Decrements an epoch's record count.
local function remove_from_epoch(ordinal)
  local epoch = floor(ordinal / EPOCH)
  local left = call('HINCRBY', root .. 'live', int(epoch), -1)
  if is_open_epoch(epoch) or epoch == RESTORED_EPOCH then return end
  if left <= 0 then
    drop_epoch(int(epoch))
  elseif left == SPARSE_EPOCH or left == SPARSE_EPOCH / 8 or left == SPARSE_EPOCH / 64 then
    call('HSET', root .. 'thin', int(epoch), 0)
  end
end

-- Removes the entries of deleted records from an index key. Returns the number of entries it had.
local function compact_index_key(key)
  local text = call('GET', key)
  if not text then return 0 end
  local stay = {}
  for from = 1, #text, ${index_entry.LEN} do
    if call('EXISTS', root .. 'n' .. sub(text, from + ${index_entry.NOTIFICATION.offset},
      from + ${index_entry.NOTIFICATION.last_offset})) == 1 then
      stay[#stay + 1] = sub(text, from, from + ${index_entry.LEN} - 1)
    end
  end
  if #stay == 0 then
    call('DEL', key)
  elseif #stay * ${index_entry.LEN} < #text then
    call('SET', key, table.concat(stay))
  end
  return #text / ${index_entry.LEN}
end

-- Incrementally compacts an epoch that a few long-lived records keep alive.
local function compact_sparse_epoch()
  local thin = call('HSCAN', root .. 'thin', 0, 'COUNT', 1)[2]
  if not thin[1] then return end
  local epoch, bucket, scanned = thin[1], tonumber(thin[2]), 0
  if tonumber(call('HGET', root .. 'live', epoch) or '0') <= 0 then return drop_epoch(epoch) end
  while bucket < BUCKETS and scanned < MAX_COMPACTED_ENTRIES do
    scanned = scanned + compact_index_key(root .. 'x' .. epoch .. ':' .. int(bucket))
    bucket = bucket + 1
  end
  if bucket < BUCKETS then
    call('HSET', root .. 'thin', epoch, bucket)
  else
    call('HDEL', root .. 'thin', epoch)
  end
end
