-- Leases finished records to a node that copies them to the history store.
-- While `mover` is set, writes add their notification to `changed`, scored by the time of the change. Taking a record
-- moves it to `moving`, scored by the end of the lease. Records that finished at other times are found in the expiry
-- list, among the held records and among the deliveries that wait for a receipt.
-- ARGV[6]: now. ARGV[7]: take records that last changed by this time. ARGV[8]: the end of the lease.
-- ARGV[9], ARGV[10]: the maximum number of records and of bytes.
-- Returns 1 if there may be more to do; one flat list with each record's value, duplicate lines, low position byte and
-- delivery values; and one flat list with each attachment's digest and content.
local now, changed_by, lease_until = tonumber(ARGV[6]), tonumber(ARGV[7]), ARGV[8]
local remaining, bytes = tonumber(ARGV[9]), tonumber(ARGV[10])
local HEARTBEAT_MS, SCAN_CHUNK, MAX_KEPT, DRAINED_MS = 60000, 512, 1024, 5000
local READ_AHEAD = 16
local changed_key, moving_key, scan_key = root .. 'changed', root .. 'moving', root .. 'movescan'
local records, attachments, has_attachment, visited, taken, has_more = {}, {}, {}, {}, {}, false

local function is_full()
  return remaining <= 0 or bytes <= 0
end

local function add_attachments(raw)
  local count, first = attachment_digests(raw, inputs_len(raw))
  for nth = 1, count do
    local key = content_key(raw, first, nth)
    local content = not has_attachment[key] and call('HGET', key, 'content')
    if content then
      has_attachment[key], bytes = true, bytes - #content
      attachments[#attachments + 1] = sub(key, -${ATTACHMENT_DIGEST_LEN})
      attachments[#attachments + 1] = content
    end
  end
end

-- Takes a record if it exists and is finished. An unfinished one is added to `changed` again by a later write.
-- `raw` is the notification's value, if the caller has read it.
local function take(nid, raw)
  if visited[nid] then return end
  visited[nid] = true
  raw = raw or call('GET', root .. 'n' .. nid)
  if not raw or #raw < ${notification.LEN} then return end
  local deliveries, duplicates = unpack_struct(${notification.DELIVERY_COUNT-DUPLICATES.format}, raw,
    ${notification.DELIVERY_COUNT})
  local item, size = { raw, '', ordinal_of(raw) == ${RESTORED_ORDINAL} and position_low_byte(nid) or -1 }, #raw
  for nth = 1, deliveries do
    local one = call('GET', root .. 'd' .. delivery_id(raw, nth))
    if not one or #one < ${delivery.LEN} or byte(one, ${delivery.STATE}) <= ${state.sending} then return end
    item[nth + 3], size = one, size + #one
  end
  if duplicates > 0 then item[2] = call('LRANGE', root .. 'r' .. nid, 0, -1) end
  local at, taken_at = #records, #taken
  for i = 1, deliveries + 3 do records[at + i] = item[i] end
  taken[taken_at + 1], taken[taken_at + 2] = lease_until, nid
  remaining, bytes = remaining - 1, bytes - size
  add_attachments(raw)
end

-- Returns the values of the next notifications from `first` on. They are few, because the batch may fill up before the
-- last of them.
local function read_ahead(nids, first)
  local keys = {}
  for i = 1, math.min(READ_AHEAD, #nids - first + 1) do keys[i] = root .. 'n' .. nids[first + i - 1] end
  return call('MGET', unpack(keys))
end

-- Removes the members up to a score from a sorted set and passes them to `visit` with their notifications' values,
-- until the batch is full.
local function drain(key, by, visit)
  if is_full() then return end
  local limit, done = remaining, {}
  local nids = call('ZRANGEBYSCORE', key, '-inf', by, 'LIMIT', 0, int(limit))
  local raws
  for at, nid in ipairs(nids) do
    if is_full() then break end
    local offset = (at - 1) % READ_AHEAD
    if offset == 0 then raws = read_ahead(nids, at) end
    visit(nid, raws[offset + 1])
    done[#done + 1] = nid
  end
  if #done > 0 then call('ZREMRANGEBYRANK', key, 0, int(#done - 1)) end
  has_more = has_more or #done == limit
end

-- Returns the next members of a sorted set. `cursor` is empty at the start and nil at the end. Members come and go
-- between calls, so a temporary member marks where to continue.
local function next_members(key, cursor)
  local from = 0
  if cursor ~= '' then
    local marker = sub(cursor, 1, ${ID_LEN}) .. '\0'
    call('ZADD', key, sub(cursor, ${ID_LEN} + 1), marker)
    from = call('ZRANK', key, marker)
    call('ZREM', key, marker)
  end
  local members = call('ZRANGE', key, int(from), int(from + SCAN_CHUNK - 1))
  local last = members[SCAN_CHUNK]
  return members, last and last .. call('ZSCORE', key, last)
end

-- For each scanned set, returns a member's notification and roughly when it last changed.
local scanned_sets = {
  holds = function(nid)
    local head = call('GETRANGE', root .. 'n' .. nid, 0, ${notification.ENDED_AT.last_offset})
    if #head == ${notification.ENDED_AT.last} then return nid, read_u48(head, ${notification.ENDED_AT}) end
  end,
  receipts = function(id)
    local head = read_head(root .. 'd' .. id)
    if head and #head >= ${delivery.LEN} then return notification_of(head), read_u48(head, ${delivery.DUE_AT}) end
  end,
}

-- Adds the next held records and those that wait for a receipt to `changed`. Their changes were not tracked before
-- `mover` was set. `movescan` has the time at which the scan began and a cursor per unfinished set.
local function scan_untracked()
  if call('HEXISTS', scan_key, 'at') == 0 then
    call('HSET', scan_key, 'at', ARGV[6], 'holds', '', 'receipts', '')
  end
  for _, name in ipairs({ 'holds', 'receipts' }) do
    local cursor = call('HGET', scan_key, name)
    if cursor and call('ZCOUNT', changed_key, '-inf', ARGV[7]) < remaining then
      local members
      members, cursor = next_members(root .. name, cursor)
      for _, member in ipairs(members) do
        local nid, at = scanned_sets[name](member)
        if nid and not call('ZSCORE', moving_key, nid) then call('ZADD', changed_key, 'NX', int(at), nid) end
      end
      if cursor then call('HSET', scan_key, name, cursor) else call('HDEL', scan_key, name) end
    end
    if cursor then has_more = true end
  end
end

local function is_taken_or_current(entry, nid)
  return visited[nid] or is_current_entry(entry, nid)
end

local function take_if_untracked(entry, nid)
  if is_full() then return nil end
  if visited[nid] then return true end
  if not is_current_entry(entry, nid) then return false end
  if not call('ZSCORE', moving_key, nid) and not call('ZSCORE', changed_key, nid) then take(nid) end
  return true
end

-- Compacts the index of an epoch from which records have stopped moving.
local function compact_drained_epoch()
  local epoch = call('ZRANGEBYSCORE', root .. 'draining', '-inf', int(clock() - DRAINED_MS), 'LIMIT', 0, 1)[1]
  if epoch then
    call('ZREM', root .. 'draining', epoch)
    call('HDEL', root .. 'drained', epoch)
    call('HSET', root .. 'thin', epoch, 0)
  end
  if epoch or call('EXISTS', root .. 'thin') == 1 then
    compact_sparse_epoch()
    has_more = true
  end
end

if not mover_seen_at or math.abs(clock() - mover_seen_at) >= HEARTBEAT_MS then
  call('SET', root .. 'mover', int(clock()))
end
scan_untracked()
drain(moving_key, ARGV[6], function(nid, raw)
  if not call('ZSCORE', changed_key, nid) then take(nid, raw) end
end)
drain(changed_key, ARGV[7], take)
if not is_full() then has_more = trim_expiry_list('ends', changed_by, MAX_KEPT, take_if_untracked) or has_more end
if not is_full() then has_more = trim_content_lists(changed_by, MAX_KEPT, is_taken_or_current) or has_more end
add_scored(moving_key, taken)
compact_drained_epoch()
-- The sequence does not advance, because nothing is lost if a server loses these writes.
return { seq, (has_more or is_full()) and 1 or 0, records, attachments }
