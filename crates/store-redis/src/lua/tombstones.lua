-- Deletes records and writes their tombstones. A script that changes tombstones must call `save_tombstone_counts`.
local BUCKET_CAPACITY = 56
local buckets = tombstone_buckets()
local tombstone_count = tonumber(call('HGET', root .. 'tombs', 'count') or '0')

-- Adds one bucket and moves about half of its sibling's tombstones into it.
local function split()
  while half * 2 <= buckets do half = half * 2 end
  local from = root .. 'z' .. int(buckets - half)
  buckets = buckets + 1
  local all, stay, move = call('HGETALL', from), {}, {}
  for i = 1, #all, 2 do
    local list = tombstone_key(all[i], buckets) == from and stay or move
    list[#list + 1] = all[i]
    list[#list + 1] = all[i + 1]
  end
  call('DEL', from)
  call_chunked('HSET', from, stay)
  call_chunked('HSET', root .. 'z' .. int(buckets - 1), move)
end

local function put_tombstone(nid, value)
  tombstone_count = tombstone_count + call('HSET', tombstone_key(nid, buckets), nid, value)
  if tombstone_count > buckets * BUCKET_CAPACITY then split() end
end

local function delete_tombstone(nid)
  tombstone_count = tombstone_count - call('HDEL', tombstone_key(nid, buckets), nid)
end

-- Deletes the tombstones that have expired by `at` from the next buckets in rotation. Returns the number of tombstones
-- deleted and of buckets read.
local function sweep_tombstones(at, max_buckets, max_tombstones)
  local from = tonumber(call('HGET', root .. 'tombs', 'next') or '0')
  local deleted, swept = 0, 0
  while tombstone_count > 0 and swept < math.min(buckets, max_buckets) and deleted < max_tombstones do
    local bucket = root .. 'z' .. int(from % buckets)
    local all, gone = call('HGETALL', bucket), {}
    for i = 1, #all, 2 do
      if unpack_struct('>I6', all[i + 1], ${tombstone.REMEMBERED_UNTIL}) <= at and deleted < max_tombstones then
        gone[#gone + 1] = all[i]
        deleted = deleted + 1
      end
    end
    call_chunked('HDEL', bucket, gone)
    tombstone_count = tombstone_count - #gone
    from = (from + 1) % buckets
    swept = swept + 1
  end
  if swept > 0 then call('HSET', root .. 'tombs', 'next', int(from)) end
  return deleted, swept
end

local function save_tombstone_counts()
  call('HSET', root .. 'tombs', 'count', int(tombstone_count))
  write(root .. 'buckets', int(buckets))
end

-- Returns the record's revision if this is the tombstone of a moved record.
local function moved_revision(tombstone)
  return tombstone and #tombstone >= ${moved_tombstone.LEN} and read_u48(tombstone, ${moved_tombstone.REVISION})
end

-- Releases a record's attachments, and deletes those that no other record uses.
local function detach(nid, raw, inputs)
  local count, first = attachment_digests(raw, inputs)
  for nth = 1, count do
    local content = content_key(raw, first, nth)
    call('HDEL', content, nid)
    if call('HLEN', content) <= 1 then call('UNLINK', content) end
  end
end

local function unindex_restored(nid, raw)
  local terms, suffix = call('GET', root .. 'i' .. nid) or '', sub(raw, ${notification.POSITION.range}) .. nid
  local members = {}
  for from = 1, #terms, ${INDEX_TERM_LEN} do
    members[#members + 1] = sub(terms, from, from + ${INDEX_TERM_LEN} - 1) .. suffix
  end
  call_chunked('ZREM', root .. 'restored', members)
  call('DEL', root .. 'i' .. nid)
end

-- Deletes a record. `heads` is the result of `read_heads`. The caller updates the record's epoch. If it passes the list
-- `keys_to_delete`, the record's keys are added to that, and the caller deletes them.
local function delete_record(nid, raw, heads, keys_to_delete)
  local keys = keys_to_delete or {}
  local at = #keys
  keys[at + 1], keys[at + 2] = root .. 'n' .. nid, root .. 'r' .. nid
  for nth = 1, #heads do
    local one, id = heads[nth], delivery_id(raw, nth)
    keys[at + nth + 2] = root .. 'd' .. id
    if one then
      local state, flags = byte(one, ${delivery.STATE}, ${delivery.FLAGS})
      if state <= ${state.unknown} then count_state(state, lane_of(one), -1) end
      if state == ${state.unknown} then call('ZREM', root .. 'unknown', id) end
      if has_flag(flags, ${FLAG_AWAITS_RECEIPT}) then call('ZREM', root .. 'receipts', id) end
    end
  end
  if byte(raw, ${notification.HELD}) == 1 then call('ZREM', root .. 'holds', nid) end
  if ordinal_of(raw) == ${RESTORED_ORDINAL} then unindex_restored(nid, raw) end
  detach(nid, raw, inputs_len(raw))
  if not keys_to_delete then call('DEL', unpack(keys)) end
end

-- Returns the heads of a record's deliveries, with false for a missing one, and the sum of their revs. The sum is nil
-- if a delivery is waiting or being sent.
local function read_heads(raw)
  local heads, revs, is_active = {}, 0, false
  for nth = 1, byte(raw, ${notification.DELIVERY_COUNT}) do
    local one = read_head(root .. 'd' .. delivery_id(raw, nth))
    heads[nth] = one or false
    if one then
      is_active = is_active or byte(one, ${delivery.STATE}) <= ${state.sending}
      revs = revs + read_u48(one, ${delivery.REV})
    end
  end
  return heads, not is_active and revs or nil
end

-- Deletes a record, and leaves a tombstone if its deduplication window is still open at `at`.
local function tombstone_record(nid, raw, heads, at)
  local state, remembered = byte(raw, ${notification.STATE}), read_u48(raw, ${notification.REMEMBERED_UNTIL})
  if remembered > at then
    put_tombstone(nid,
      sub(raw, ${notification.FINGERPRINT}, ${notification.FINGERPRINT.offset} + ${tombstone.FINGERPRINT.len})
      .. pack(${tombstone.STATE-REMEMBERED_UNTIL.format}, state, remembered))
  end
  delete_record(nid, raw, heads)
  remove_from_epoch(ordinal_of(raw))
end

-- Returns whether the record still had inputs.
local function drop_inputs(nid, raw)
  local inputs = inputs_len(raw)
  if inputs == 0 then return false end
  detach(nid, raw, inputs)
  call('SET', root .. 'n' .. nid, sub(raw, 1, ${notification.INPUTS_LEN.offset})
    .. pack(${notification.INPUTS_LEN.format}, 0)
    .. sub(raw, ${notification.INPUTS_LEN.last} + 1, #raw - inputs))
  return true
end
