-- Changes that sinks have yet to publish, one list per sink. ARGV[6]: the operation.
local now, turns = clock(), root .. 'turns'
local BATCH_LAST_INDEX = 127

-- ARGV[7]: milliseconds after which a sink that nobody registers is removed; then the sinks.
local function follow()
  register_sinks(now, 8, #ARGV)
  for _, sink in ipairs(call('ZRANGEBYSCORE', registry, '-inf', '(' .. int(now - tonumber(ARGV[7])))) do
    call('ZREM', registry, sink)
    call('HDEL', turns, sink)
    call('UNLINK', root .. 'j:' .. sink)
  end
  register_sinks(now, 1, 0)
end

-- ARGV[7..9]: the sink, the node, the length of a turn in milliseconds. Returns the backlog's length and its oldest
-- changes.
local function changes()
  -- The shard was unavailable at startup, or has lost the registration.
  if not call('ZSCORE', registry, ARGV[7]) then register_sinks(now, 7, 7) end
  local list, turn = root .. 'j:' .. ARGV[7], call('HGET', turns, ARGV[7])
  local lag = call('LLEN', list)
  local taken = turn and sub(turn, ${journal_turn.LEN} + 1) ~= ARGV[8]
    and math.abs(now - read_u48(turn, ${journal_turn.TAKEN_AT})) < tonumber(ARGV[9])
  if lag == 0 or taken then return lag, {} end
  call('HSET', turns, ARGV[7], pack(${journal_turn.TAKEN_AT.format}, now) .. ARGV[8])
  return lag, call('LRANGE', list, 0, BATCH_LAST_INDEX)
end

-- ARGV[7]: the sink; then the changes. Removes by value, not by index: after a failover the list may hold other
-- changes.
local function published()
  local list, done = root .. 'j:' .. ARGV[7], {}
  for at = 8, #ARGV do done[ARGV[at]] = true end
  local oldest = call('LPOP', list, BATCH_LAST_INDEX + 1) or {}
  for at = #oldest, 1, -1 do
    if not done[oldest[at]] then call('LPUSH', list, oldest[at]) end
  end
end

local verbs = { follow = follow, changes = changes, published = published }
return { seq, verbs[ARGV[6]]() }
