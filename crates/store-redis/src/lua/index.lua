-- Queues, leases, counters and expiry lists that several scripts update. Changes are buffered while the items are
-- processed, and `finish` writes them once.
local queued, unqueued, leased, released, counted, listed, wake_suffix

-- New entries of the search index, by key.
local indexed

-- With history: the notifications that may be finished, each with the time of its last change.
local changed

local function reset_buffers()
  queued, unqueued, leased, released, counted, listed, indexed, changed = {}, {}, {}, {}, {}, {}, {}, {}
  wake_suffix = false
  -- Only a shard that failed leaves values behind.
  if values[1] then written, values = {}, {} end
end
reset_buffers()

local function count(name, by)
  counted[name] = (counted[name] or 0) + by
end

local function count_state(state, lane, by)
  if state == ${state.sending} then
    count('s' .. lane, by)
  elseif state <= ${state.queued} then
    count('w' .. lane, by)
  elseif state == ${state.unknown} then
    count('unknown', by)
  elseif state == ${state.parked} then
    count('parked', by)
  end
end

-- A lane has two sides: 'a' for deliveries that must be claimed alone, 'n' for the rest.
local function side_of(flags)
  return flags % 2 == ${FLAG_CLAIM_ALONE} and 'a' or 'n'
end

-- Members with the same due time sort in order of acceptance.
local function queue_member(raw, id)
  return sub(raw, ${delivery.POSITION}, ${delivery.INDEX.last}) .. id
end

-- `lane` is prefixed with its side.
local function queue_of(map, lane, tenant)
  local key = lane .. ':' .. tenant
  local queue = map[key]
  if not queue then
    queue = { ring = root .. 't:' .. lane, tenant = tenant, members = {} }
    map[key] = queue
  end
  return queue
end

local function enqueue(lane, tenant, member, due)
  queue_of(queued, lane, tenant).members[member] = due
end

local function dequeue(raw, id)
  local lane, tenant = side_of(byte(raw, ${delivery.FLAGS})) .. lane_of(raw),
    sub(raw, ${delivery.LEN} + 1, ${delivery.LEN} + byte(raw, ${delivery.QUEUE_LEN}))
  local member = queue_member(raw, id)
  queue_of(queued, lane, tenant).members[member] = nil
  queue_of(unqueued, lane, tenant).members[member] = true
end

local function lease(id, until_)
  leased[id] = until_
  released[id] = nil
end

-- After a server restart or data loss, nothing is claimed until nodes have had time to replay the claims they hold.
-- Returns when that quiet period ends.
local function quiet_until(now)
  local MAX_QUIET_MS = 10000
  local quiet = tonumber(shard_state[8] or '0')
  -- A quiet period is never set this far ahead, so the server's clock has stepped back.
  return quiet - now > MAX_QUIET_MS and 0 or quiet
end

local function release(id)
  released[id] = true
  leased[id] = nil
end

-- Buffers an append to a list.
local function append(name, value)
  local list = listed[name]
  if not list then
    list = {}
    listed[name] = list
  end
  list[#list + 1] = value
end

-- Appends a change (the `journal_entry` layout) to each sink's journal. Usually there are no sinks.
-- `seen` receipts, opens and clicks go to the journals whose name ends in ":seen", and state changes to the others.
local function journal(change, is_seen)
  for sink in string.gmatch(sinks, '%S+') do
    if (string.sub(sink, -5) == ':seen') == (is_seen == true) then append('j:' .. sink, change) end
  end
end

-- Passes `list` to a command in chunks that fit Lua's stack.
local function call_chunked(command, key, list)
  local last = #list
  for i = 1, last, 1000 do
    call(command, key, unpack(list, i, i + 999 < last and i + 999 or last))
  end
end

-- Writes the buffered values. Must also be called before a value is changed in place.
local function flush()
  local last = #values
  for i = 1, last, 1000 do call('MSET', unpack(values, i, i + 999 < last and i + 999 or last)) end
  written, values = {}, {}
end

local function names(map)
  local list, n = {}, 0
  for name in pairs(map) do
    n = n + 1
    list[n] = name
  end
  return list
end

local function scored(map)
  local list, n = {}, 0
  for name, score in pairs(map) do
    list[n + 1], list[n + 2], n = int(score), name, n + 2
  end
  return list
end

-- Redis stores a small sorted set as a packed list and scans all of it on each insert. Adding a member that is too long
-- for that converts it to a skip list, which it remains until it is empty.
local function add_scored(key, list)
  local MIN_BULK_MEMBERS = 32
  if #list < 2 * MIN_BULK_MEMBERS then return call_chunked('ZADD', key, list) end
  local long_member = string.rep('~', 65)
  call('ZADD', key, '0', long_member)
  call_chunked('ZADD', key, list)
  call('ZREM', key, long_member)
end

-- A tenant's score in its lane's ring is its earliest due time. Recomputes it after removals, which may make it later.
local function update_ring(key, ring, tenant)
  local head = call('ZRANGE', root .. 'q:' .. key, '0', '0', 'WITHSCORES')
  if head[1] then
    call('ZADD', ring, head[2], tenant)
  else
    call('ZREM', ring, tenant)
  end
end

-- Insertions can only make the score earlier.
local function advance_ring(queue)
  local soonest
  for _, due in pairs(queue.members) do
    if not soonest or due < soonest then soonest = due end
  end
  local sooner = soonest and call('ZADD', queue.ring, 'LT', 'CH', int(soonest), queue.tenant) == 1
  -- If the tenant's earliest delivery is held, a new one does not lower the score but must still wake workers.
  if sooner or (soonest and hold) then
    -- '!' marks urgent work: the worker does not wait for a batch to fill.
    wake_suffix = sub(queue.ring, -5) == '/high' and '!' or wake_suffix or ''
  end
end

-- Writes all buffered changes, then returns the incremented sequence. Wakes workers if something may be due sooner than
-- they expect.
local function finish()
  write(root .. 'seq', int(seq + 1))
  flush()
  for key, queue in pairs(unqueued) do
    call_chunked('ZREM', root .. 'q:' .. key, names(queue.members))
    update_ring(key, queue.ring, queue.tenant)
  end
  for key, queue in pairs(queued) do
    call_chunked('ZADD', root .. 'q:' .. key, scored(queue.members))
    advance_ring(queue)
  end
  for key, entries in pairs(indexed) do call('APPEND', key, entries) end
  if next(released) then call_chunked('ZREM', root .. 'leases', names(released)) end
  if next(leased) then add_scored(root .. 'leases', scored(leased)) end
  if mover_seen_at then add_scored(root .. 'changed', scored(changed)) end
  for name, by in pairs(counted) do
    if by ~= 0 then call('HINCRBY', root .. 'counts', name, int(by)) end
  end
  for name, list in pairs(listed) do
    call_chunked('RPUSH', root .. name, list)
    -- Track which content expiry lists exist.
    if sub(name, 1, 1) == 'c' then call('SADD', root .. 'keeps', sub(name, 2)) end
  end
  if wake_suffix then call('PUBLISH', ARGV[4], wake_message .. wake_suffix) end
  return seq + 1
end
