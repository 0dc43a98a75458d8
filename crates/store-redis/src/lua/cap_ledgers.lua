-- Shared by the scripts that change cap ledgers. Mirrors `CapLedgers` in the domain crate, which explains the algorithm.
-- ARGV[1]: the time or -1. KEYS: two per cap, its ledger and the ledger that holds the call's own reservation. They
-- differ if the call is in a group, whose entry in the first is the id that ends the second key.
local call = redis.call
local now = tonumber(ARGV[1])
if now < 0 then
  local time = call('TIME')
  now = time[1] * 1000 + math.floor(time[2] / 1000)
end

local function group_of(calls)
  return string.sub(calls, -${ID_LEN})
end

-- Lowers a reservation's time, or without a time removes it. Returns whether that changed it.
local function lower(ledger, reservation, time)
  if time then return call('ZADD', ledger, 'XX', 'LT', 'CH', time, reservation) == 1 end
  return call('ZREM', ledger, reservation) == 1
end

-- Counts a reservation as made no later than `time`, or without a time releases it.
local function end_reservation(ledger, calls, reservation, time)
  local is_changed = lower(calls, reservation, time)
  if calls == ledger then return end
  local latest = call('ZREVRANGE', calls, 0, 0, 'WITHSCORES')[2]
  if is_changed then lower(ledger, group_of(calls), latest) end
  if latest and tonumber(latest) <= now then call('DEL', calls) end
end
