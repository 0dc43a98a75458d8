-- Stores new notifications and detects duplicates. Deliveries that the node offers to send are stored as claimed.
-- Keys: the notifications.
-- Arguments, per item: a position above all earlier ones from this node, the id, the value after the ordinal, the index
-- terms, the line to record if it is a duplicate, the number of deliveries, and the offer (the nonce and the padded
-- worker name, or empty). Then per delivery: id, value after the position, lane prefixed with its side (with 'o'
-- instead of 'n' if it is offered; empty if it is not waiting), tenant and due time. Then the attachment contents that
-- the inputs refer to.
-- Returns per item: DONE (created), a tombstone, or the existing record with its deliveries. Then one string with each
-- claim's id and fence, in the order of the arguments.

-- State of the open shard. `index_keys` has the index key of each term, within the current chunk of ordinals: most
-- records in a batch have the same owner. `lane_is_free` says by lane whether a new delivery may skip the queue, and is
-- nil until the lane is first checked.
local position, ordinal, live, index_keys, fence_floor, first_fence, claims, lane_is_free
local MAX_DUPLICATE_LINES, PHONE_KIND = 16, byte('n')

-- Marks a completed epoch for compaction if most of its records are already gone.
local function seal(epoch)
  local left = call('HGET', root .. 'live', int(epoch))
  if left and tonumber(left) + (live[epoch] or 0) <= SPARSE_EPOCH then call('HSET', root .. 'thin', int(epoch), 0) end
end

-- APPEND reserves up to twice a string's length. Rewriting the long strings of a completed epoch releases that.
local function shrink(epoch)
  local MIN_BYTES = 16384
  for bucket = 0, BUCKETS - 1 do
    local key = root .. 'x' .. int(epoch) .. ':' .. int(bucket)
    local text = call('GET', key)
    if text and #text >= MIN_BYTES then call('SET', key, text) end
  end
end

-- Creates a notification and returns its position.
local function create(key, given, nid, new_value, entries)
  position = given > position and given or position + 1
  local pos = pack(${notification.POSITION.format}, position)
  local raw = pos .. pack(${notification.ORDINAL.format}, ordinal) .. new_value
  write(key, raw)
  for from = 1, #entries, ${INDEX_TERM_LEN} do
    local term = sub(entries, from, from + (${INDEX_TERM_LEN} - 1))
    local target = index_keys[term] or byte(term) ~= PHONE_KIND and index_key(ordinal, term)
    if target then
      index_keys[term], indexed[target] = target, (indexed[target] or '') .. term .. pos .. nid
    else
      index_phone(raw, nid, term)
    end
  end
  local state, held, ended = unpack_struct(${notification.STATE-ENDED_AT.format}, raw, ${notification.STATE})
  if state > ${state.sending} then index_state(raw, state, nid) end
  if ended > 0 then schedule_expiry(raw, nid, ended, held) end
  local epoch = floor(ordinal / EPOCH)
  if ordinal % EPOCH == 0 then
    call('ZADD', root .. 'epochs', int(position), int(epoch))
    seal(epoch - 1)
  elseif ordinal % EPOCH == EPOCH / 2 then
    shrink(epoch - 1)
  end
  live[epoch] = (live[epoch] or 0) + 1
  ordinal = ordinal + 1
  if ordinal % CHUNK == 0 then index_keys = {} end
  return pos
end

local OFFERED, NONCE_LEN = byte('o'), ${token.NONCE.len}
local due_by = tonumber(ARGV[2])
local now

local function may_claim(lane)
  if lane_is_free[lane] == nil then
    now = now or clock()
    local head = call('ZRANGE', root .. 't:n' .. lane, '0', '0', 'WITHSCORES')[2]
    lane_is_free[lane] = not hold and quiet_until(now) <= now and not (head and tonumber(head) <= due_by)
  end
  return lane_is_free[lane]
end

-- Length of the position, which a new delivery's value lacks.
local POSITION_LEN = ${delivery.POSITION.len}

-- Returns a new delivery's value as the claim script would leave it.
local function claim(id, pos, value, offer)
  local flags, ended, rev = unpack_struct(${delivery.FLAGS-REV.format}, value, ${delivery.FLAGS} - POSITION_LEN)
  local lease_until = now + unpack_struct(${delivery.LEASE_MS.format}, value, ${delivery.LEASE_MS} - POSITION_LEN)
  lease(id, lease_until)
  claims[#claims + 1] = id .. first_fence
  -- `pack` takes only the nonce from the front of the offer.
  return pos .. sub(value, 1, ${delivery.STATE.offset} - POSITION_LEN)
    .. pack(${delivery.STATE-WORKER.format}, ${state.sending}, flags, ended, rev + 1, fence_floor + 1, offer,
      lease_until, sub(offer, NONCE_LEN + 1))
    .. sub(value, ${delivery.LEASE_MS} - POSITION_LEN)
end

local function create_delivery(pos, from, offer)
  local id, value, side_and_lane = ARGV[from], ARGV[from + 1], ARGV[from + 2]
  local key, lane = root .. 'd' .. id, sub(side_and_lane, 2)
  if sinks then
    local raw = pos .. value
    journal(id .. sub(raw, ${delivery.STATE.range}) .. sub(raw, ${delivery.REV.range})
      .. pack(${journal_entry.CHANGED_AT.format}, 0))
  end
  if byte(side_and_lane) == OFFERED then
    if may_claim(lane) then
      write(key, claim(id, pos, value, offer))
      return count('s' .. lane, 1)
    end
    side_and_lane = 'n' .. lane
  end
  local raw = pos .. value
  write(key, raw)
  if lane == '' then
    local state = byte(raw, ${delivery.STATE})
    if state == ${state.unknown} then call('ZADD', root .. 'unknown', int(due_by), id) end
    return count_state(state, '', 1)
  end
  local due = tonumber(ARGV[from + 4])
  enqueue(side_and_lane, ARGV[from + 3], queue_member(raw, id), due)
  count('w' .. lane, 1)
  -- Later deliveries of this call must not overtake this one.
  if due <= due_by then lane_is_free[lane] = false end
end

-- On a retry, reports the claim that the first attempt made on a delivery, if it still holds.
local function recover_claim(id, offer)
  local raw = read_head(root .. 'd' .. id)
  if raw and byte(raw, ${delivery.STATE}) == ${state.sending}
    and sub(raw, ${delivery.NONCE.range}) == sub(offer, 1, NONCE_LEN) then
    claims[#claims + 1] = id .. sub(raw, ${delivery.FENCE.range})
  end
end

-- Stores attachment contents. `from` is their index in ARGV.
local function attach(nid, new_value, count, first, from)
  for nth = 1, count do
    local content = content_key(new_value, first, nth)
    if call('HEXISTS', content, 'content') == 0 then call('HSET', content, 'content', ARGV[from + nth - 1]) end
    call('HSET', content, nid, '')
  end
end

-- Whether this call's first attempt, whose reply was lost, stored the record: all immutable bytes (from
-- REMEMBERED_UNTIL on) are equal.
local function is_own_retry(raw, new_value)
  return ARGV[1] == '1'
    and sub(raw, ${notification.REMEMBERED_UNTIL}) == sub(new_value, ${new_notification.REMEMBERED_UNTIL})
end

local function record_duplicate(key, raw, new_value, line)
  -- The same key with a different request is a caller error, not a duplicate.
  if sub(raw, ${notification.FINGERPRINT.range}) == sub(new_value, ${new_notification.FINGERPRINT.range}) then
    local count = unpack_struct(${notification.DUPLICATES.format}, raw, ${notification.DUPLICATES})
    local duplicates = pack(${notification.DUPLICATES.format}, math.min(count + 1, 4294967295))
    raw = sub(raw, 1, ${notification.DUPLICATES.offset}) .. duplicates .. sub(raw, ${notification.DUPLICATES.last} + 1)
    local lines = root .. 'r' .. sub(key, #root + 2)
    if call('RPUSH', lines, line) > MAX_DUPLICATE_LINES then call('LPOP', lines) end
    if written[key] then
      write(key, raw)
    else
      call('SETRANGE', key, ${notification.DUPLICATES.offset}, duplicates)
    end
  end
  -- Omit the inputs: they can be large, and knowing the key does not entitle a caller to them.
  local answer = { sub(raw, 1, #raw - inputs_len(raw)) }
  for nth = 1, byte(raw, ${notification.DELIVERY_COUNT}) do
    answer[nth + 1] = whole(root .. 'd' .. delivery_id(raw, nth))
  end
  return answer
end

return each_shard(function(first_key, last_key, at)
  position, ordinal = tonumber(shard_state[4] or 0), tonumber(shard_state[5] or 0)
  fence_floor = tonumber(shard_state[3] or 0)
  first_fence = pack(${delivery.FENCE.format}, fence_floor + 1)
  live, index_keys, claims, lane_is_free = {}, {}, {}, {}
  local first, buckets = ordinal, tombstone_buckets()
  -- Each stored value is replaced with its item's answer.
  local answers = call('MGET', unpack(KEYS, first_key, last_key))
  for item = 1, #answers do
    local key = KEYS[first_key + item - 1]
    local nid, new_value, deliveries = ARGV[at + 1], ARGV[at + 2], tonumber(ARGV[at + 5])
    local contents, first_content = attachment_digests(new_value,
      unpack_struct(${notification.INPUTS_LEN.format}, new_value, ${new_notification.INPUTS_LEN}))
    local raw, offer = written[key] or answers[item], ARGV[at + 6]
    if raw and not written[key] and is_own_retry(raw, new_value) then
      -- As in the first attempt, a later item with this key is a duplicate.
      write(key, raw)
      answers[item] = ${reply.DONE}
      for i = 0, deliveries - 1 do recover_claim(ARGV[at + 7 + i * 5], offer) end
    elseif raw then
      answers[item] = record_duplicate(key, raw, new_value, ARGV[at + 4])
    else
      local tombstone = call('HGET', tombstone_key(nid, buckets), nid)
      answers[item] = tombstone or ${reply.DONE}
      if not tombstone then
        local pos = create(key, tonumber(ARGV[at]), nid, new_value, ARGV[at + 3])
        for i = 0, deliveries - 1 do create_delivery(pos, at + 7 + i * 5, offer) end
        if contents > 0 then attach(nid, new_value, contents, first_content, at + 7 + deliveries * 5) end
      end
    end
    at = at + 7 + deliveries * 5 + contents
  end
  if ordinal > first then
    write(root .. 'pos', int(position))
    write(root .. 'ord', int(ordinal))
    for epoch, by in pairs(live) do call('HINCRBY', root .. 'live', int(epoch), int(by)) end
  end
  return { finish(), position, answers, table.concat(claims) }
end)
