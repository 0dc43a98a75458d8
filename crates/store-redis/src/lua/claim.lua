-- Claims due deliveries.
-- ARGV[6..]: 1 on a retry with the same nonce, padded worker name, nonce, side ('a' to claim alone, else 'n'), maximum
-- count, maximum bytes, and the due-by time. That time is from the node's clock, like due times, so a wrong server
-- clock neither delays nor hastens anything. ARGV[13]: a hold of this node's own, or empty. Then per lane: name, limit,
-- provider, the provider's limit.
-- Returns the time, one string with each claim's id and fence, one flat list with each claim's previous delivery value
-- and record (each list costs Redis as much as a call, and each string costs the node), and each lane's earliest due
-- time.
local is_retry, worker, nonce, side = ARGV[6], ARGV[7], ARGV[8], ARGV[9]
local now = clock()
local remaining, bytes, due_by = tonumber(ARGV[10]), tonumber(ARGV[11]), ARGV[12]
if ARGV[13] ~= '' and tonumber(ARGV[13]) > tonumber(hold or '-1') then hold, after_hold = ARGV[13], '(' .. ARGV[13] end
local MAX_TENANTS = 256
local fence_floor = tonumber(shard_state[3] or '0')
local fences, given, claims, heads, of_provider = {}, 0, {}, {}, {}

local function add_claim(id, raw, fence)
  local n = call('GET', root .. 'n' .. notification_of(raw)) or ''
  bytes = bytes - #raw - #n
  local at = 2 * given
  fences[at + 1], fences[at + 2], claims[at + 1], claims[at + 2], given = id, fence, raw, n, given + 1
end

-- On a retry, returns the first attempt's claims that still hold. Leases restart, because the worker counts them from
-- just before this attempt. A claim that is marked as attempted has evidently reached its worker.
local function recover_claims()
  local found = {}
  for _, id in ipairs(call('ZRANGE', root .. 'leases', 0, -1)) do
    local raw = read_head(root .. 'd' .. id)
    if raw and byte(raw, ${delivery.STATE}) == ${state.sending} and sub(raw, ${delivery.NONCE.range}) == nonce
      and sub(raw, ${delivery.WORKER.range}) == worker
      and not has_flag(byte(raw, ${delivery.FLAGS}), ${FLAG_ATTEMPTED}) then
      found[#found + 1] = { queue_member(raw, id), id, raw }
    end
  end
  table.sort(found, function(one, other) return one[1] < other[1] end)
  for _, one in ipairs(found) do
    local id, raw = one[2], one[3]
    local lease_until = now + read_u48(raw, ${delivery.LEASE_MS})
    if lease_until == read_u48(raw, ${delivery.LEASE_UNTIL}) then lease_until = lease_until + 1 end
    call('SETRANGE', root .. 'd' .. id, ${delivery.LEASE_UNTIL.offset},
      pack(${delivery.LEASE_UNTIL.format}, lease_until))
    lease(id, lease_until)
    add_claim(id, call('GET', root .. 'd' .. id), sub(raw, ${delivery.FENCE.range}))
  end
  return #found > 0
end

-- Builds the header bytes that a claim writes, from STATE to WORKER. `before` is the stored bytes from FLAGS to FENCE.
local function build_claim(before, lease_ms)
  local flags, ended, rev, fence = unpack_struct(${delivery.FLAGS-FENCE.format}, before)
  if has_flag(flags, ${FLAG_HELD_ALONE}) then flags = flags - ${FLAG_HELD_ALONE} end
  if side == 'a' then flags = flags + ${FLAG_HELD_ALONE} end
  local lease_until = now + read_u48(lease_ms, 1)
  fence = math.max(fence, fence_floor) + 1
  local text =
    pack(${delivery.STATE-WORKER.format}, ${state.sending}, flags, ended, rev + 1, fence, nonce, lease_until, worker)
  fence = pack(${delivery.FENCE.format}, fence)
  return { before = before, lease_ms = lease_ms, text = text, lease_until = lease_until, fence = fence }
end
local last_claim = {}

-- Returns 1, or 0 if the delivery's key was deleted or evicted. Its queue member is removed either way, or it would
-- block the queue.
local function claim_one(member)
  local id = sub(member, ${queue_member.DELIVERY})
  local key = root .. 'd' .. id
  local raw = call('GET', key)
  if not raw or #raw < ${delivery.LEN} then return 0 end
  local before, lease_ms = sub(raw, ${delivery.FLAGS}, ${delivery.FENCE.last}), sub(raw, ${delivery.LEASE_MS.range})
  -- Nearly all deliveries in a batch are first claims with the same lease, so the bytes can be reused.
  if before ~= last_claim.before or lease_ms ~= last_claim.lease_ms then last_claim = build_claim(before, lease_ms) end
  call('SETRANGE', key, '${delivery.STATE.offset}', last_claim.text)
  lease(id, last_claim.lease_until)
  add_claim(id, raw, last_claim.fence)
  return 1
end

-- During a hold: returns the tenants that have both held and due deliveries, the earliest due time that is not held,
-- and where to continue if there are more tenants. Checks a bounded number, in rotation.
local function tenants_behind_hold(ring, lane)
  local all, start = call('ZCOUNT', ring, '-inf', hold), 0
  if all > MAX_TENANTS then
    start = tonumber(call('HGET', root .. 'turns', '!' .. lane) or '0')
    if start >= all then start = 0 end
  end
  local found, soonest = {}, math.huge
  for _, tenant in ipairs(call('ZRANGEBYSCORE', ring, '-inf', hold, 'LIMIT', start, MAX_TENANTS)) do
    local queue = root .. 'q:' .. side .. lane .. ':' .. tenant
    local head = tonumber(call('ZRANGEBYSCORE', queue, after_hold, '+inf', 'WITHSCORES', 'LIMIT', 0, 1)[2] or '')
    if head and head <= tonumber(due_by) then found[#found + 1] = tenant end
    soonest = math.min(soonest, head or soonest)
  end
  return found, soonest, all > MAX_TENANTS and start + MAX_TENANTS
end

-- Returns up to `limit` tenants with due deliveries, starting after the tenant that was served last.
local function tenants_due(ring, lane, limit)
  local due = call('ZRANGEBYSCORE', ring, after_hold, due_by, 'LIMIT', 0, MAX_TENANTS)
  if hold then
    local others, _, more = tenants_behind_hold(ring, lane)
    for _, tenant in ipairs(others) do due[#due + 1] = tenant end
    if more then call('HSET', root .. 'turns', '!' .. lane, int(more)) end
  end
  if #due > 1 then
    table.sort(due)
    local last = call('HGET', root .. 'turns', lane) or ''
    local start = 1
    while due[start] and due[start] <= last do start = start + 1 end
    local rotated = {}
    for i = 0, #due - 1 do rotated[i + 1] = due[(start + i - 1) % #due + 1] end
    due = rotated
  end
  local several = #due > 1
  for i = #due, limit + 1, -1 do due[i] = nil end
  return due, several
end

local function earliest_due(lane)
  local ring = root .. 't:' .. side .. lane
  if not hold then return call('ZRANGE', ring, '0', '0', 'WITHSCORES')[2] end
  local head = call('ZRANGEBYSCORE', ring, after_hold, '+inf', 'WITHSCORES', 'LIMIT', 0, 1)[2]
  local _, soonest, more = tenants_behind_hold(ring, lane)
  -- Some tenants were not checked. They may have due deliveries, and the next call continues with them.
  if more then return due_by end
  return soonest < (tonumber(head or '') or math.huge) and int(soonest) or head
end

-- Takes from the front of the tenants' queues, round-robin. Returns the number taken, the last tenant served and the
-- number claimed.
local function take_in_turn(turns, limit)
  local taken, last, claimed = 0, nil, 0
  while taken < limit and #turns > 0 do
    local share = math.ceil((limit - taken) / #turns)
    local more = {}
    for _, turn in ipairs(turns) do
      turn.ready = call('ZRANGEBYSCORE', root .. 'q:' .. turn.key, after_hold, due_by, 'LIMIT', turn.taken, share)
      if #turn.ready == share then more[#more + 1] = turn end
    end
    for at = 1, share do
      for _, turn in ipairs(turns) do
        if turn.ready[at] and taken < limit then
          if bytes <= 0 then return taken, last, claimed end
          claimed = claimed + claim_one(turn.ready[at])
          turn.taken = turn.taken + 1
          taken, last = taken + 1, turn.tenant
        end
      end
    end
    turns = more
  end
  return taken, last, claimed
end

local function claim_lane(lane, limit)
  local ring = root .. 't:' .. side .. lane
  local turns, due, several = {}, tenants_due(ring, lane, limit)
  for i, tenant in ipairs(due) do
    turns[i] = { tenant = tenant, key = side .. lane .. ':' .. tenant, taken = 0 }
  end
  local taken, last, claimed = take_in_turn({ unpack(turns) }, limit)
  for _, turn in ipairs(turns) do
    -- The members taken were at the front of the queue, or directly after the held ones.
    if turn.taken > 0 then
      local queue = root .. 'q:' .. turn.key
      local from = hold and call('ZCOUNT', queue, '-inf', hold) or 0
      call('ZREMRANGEBYRANK', queue, from, from + turn.taken - 1)
      update_ring(turn.key, ring, turn.tenant)
    end
  end
  count('w' .. lane, -taken)
  count('s' .. lane, claimed)
  return taken, several and last
end

local quiet = quiet_until(now)
local repeated = is_retry == '1' and recover_claims()
local at, lanes = 14, 0
while ARGV[at] do
  local lane, limit, provider, shared = ARGV[at], tonumber(ARGV[at + 1]), ARGV[at + 2], tonumber(ARGV[at + 3])
  local head, used = earliest_due(lane), of_provider[provider] or 0
  limit = math.min(limit, shared - used, remaining)
  if quiet > now then
    limit = 0
    if head and tonumber(head) < quiet then head = int(quiet) end
  end
  if not repeated and head and tonumber(head) <= tonumber(due_by) and limit > 0 and bytes > 0 then
    local taken, last = claim_lane(lane, limit)
    of_provider[provider] = used + taken
    remaining = remaining - taken
    if last then call('HSET', root .. 'turns', lane, last) end
    if taken > 0 then head = false end
  end
  lanes = lanes + 1
  heads[lanes] = head == nil and '' or head
  at = at + 4
end
-- A claim that has taken nothing writes nothing.
local sequence = (given > 0 or next(counted)) and finish() or seq
for i = 1, lanes do
  -- Something was taken, so the lane's earliest due time has changed.
  if not heads[i] then heads[i] = earliest_due(ARGV[14 + (i - 1) * 4]) or '' end
end
return { sequence, now, table.concat(fences), claims, heads }
