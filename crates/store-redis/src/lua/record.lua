-- A notification's value is the `notification` header, then its delivery ids, the body and the inputs.

local EPOCH, CHUNK, BUCKETS = 4096, 16, 256
-- An epoch with at most this many records left is compacted: entries of deleted records are removed.
local SPARSE_EPOCH = EPOCH / 8
local OWNER_KIND = byte('o')

local function ordinal_of(raw)
  return (unpack_struct(${notification.ORDINAL.format}, raw, ${notification.ORDINAL}))
end

local function inputs_len(raw)
  return (unpack_struct(${notification.INPUTS_LEN.format}, raw, ${notification.INPUTS_LEN}))
end

local function delivery_id(raw, nth)
  local from = ${notification.LEN} + (nth - 1) * ${ID_LEN}
  return sub(raw, from + 1, from + ${ID_LEN})
end

-- The search index has one string per epoch and hash bucket, with entries in order of acceptance. Owner entries, the
-- most numerous, are spread by time over all of the epoch's buckets. Entries are not removed individually: matches are
-- read and compared, and an epoch is deleted with its last record.
local function index_key(ordinal, term)
  local kind, hash = unpack_struct(${index_entry.KIND-HASH.format}, term)
  local bucket = kind == OWNER_KIND and (hash + floor(ordinal / CHUNK)) % BUCKETS or hash % BUCKETS
  return root .. 'x' .. int(floor(ordinal / EPOCH)) .. ':' .. int(bucket)
end

-- `entry`: the index term, that is, the kind and the hash.
local function index_entry(pos, ordinal, entry, nid)
  if ordinal == ${RESTORED_ORDINAL} then
    -- A record restored from the history store has no epoch. Its entries are members of one sorted set, and are also
    -- listed per record so that they can be removed with it.
    if call('ZADD', root .. 'restored', 0, entry .. pos .. nid) == 1 then call('APPEND', root .. 'i' .. nid, entry) end
    return
  end
  local key = index_key(ordinal, entry)
  indexed[key] = (indexed[key] or '') .. entry .. pos .. nid
end

-- Adds a member to the index in phone_index.lua.
-- `raw`: at least the notification's header. `term`: an index term of kind 'n'.
local function index_phone(raw, nid, term)
  call('ZADD', root .. 'phones', 0, sub(term, ${index_entry.HASH.range}) .. sub(raw, ${notification.OWNER_HASH.range})
    .. sub(raw, ${notification.POSITION.range}) .. nid)
end

-- A global position is the position and a low byte, which is normally the shard's number. A restored record may have
-- been accepted in another store, so its first term is '#' and its own low byte. Returns that byte, or -1.
local function position_low_byte(nid)
  local term = call('GETRANGE', root .. 'i' .. nid, 0, 1)
  return sub(term, 1, 1) == '#' and byte(term, 2) or -1
end

-- Indexes the rare states that people search for. `raw`: a notification's value.
local function index_state(raw, state, nid)
  if state < ${state.parked} or state > ${state.bounced} then return end
  local hash = (read_u48(raw, ${notification.OWNER_HASH}) + (state + 1) * ${STATE_HASH_MULTIPLIER}) % 281474976710656
  index_entry(sub(raw, ${notification.POSITION.range}), ordinal_of(raw),
    's' .. pack(${index_entry.HASH.format}, hash), nid)
end

-- Schedules the expiry of the content and the record, or the end of the hold on a failed or parked record. Lists
-- suffice, because what ends later expires later. The purge skips records that have since been reopened.
local function schedule_expiry(raw, nid, ended, held)
  if ended == 0 then
    return
  elseif held == 1 then
    call('ZADD', root .. 'holds', int(read_u48(raw, ${notification.REMEMBERED_UNTIL})), nid)
    if mover_seen_at then changed[nid] = ended end
  else
    local entry = pack(${expiry_entry.ENDED_AT.format}, ended) .. nid
    local keep, _, _, inputs =
      unpack_struct(${notification.KEEP_CONTENT_MS-INPUTS_LEN.format}, raw, ${notification.KEEP_CONTENT_MS})
    if inputs > 0 then append('c' .. int(keep), entry) end
    append('ends', entry)
  end
end

-- Tombstones are in small packed hashes, whose number grows with the tombstones one bucket at a time (linear hashing).
local function tombstone_buckets()
  return tonumber(shard_state[6] or '1')
end

-- The largest power of two that does not exceed the number of buckets, cached between calls.
local half = 1

local function tombstone_key(nid, buckets)
  if half > buckets then half = 1 end
  while half * 2 <= buckets do half = half * 2 end
  local hash = unpack_struct('>I4', nid, 5)
  local bucket = hash % (half * 2)
  if bucket >= buckets then bucket = hash % half end
  return root .. 'z' .. int(bucket)
end
