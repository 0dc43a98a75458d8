-- Tracks the nodes that take work, by last heartbeat, and every node's clock offset.
-- ARGV[1]: the time or -1; ARGV[2]: the node; ARGV[3]: how long a heartbeat is valid.
-- ARGV[4]: 0 the node is leaving, 1 it takes work, 2 read only, 3 it only reports its clock.
-- ARGV[5]: how far the node's clock was last ahead of this one, or empty.
-- Returns the time, the nodes and the other nodes' clock offsets.
local call = redis.call
local now = tonumber(ARGV[1])
if now < 0 then
  local time = call('TIME')
  now = time[1] * 1000 + math.floor(time[2] / 1000)
end
local ttl = tonumber(ARGV[3])

if ARGV[4] == '0' then
  call('ZREM', KEYS[1], ARGV[2])
  call('HDEL', KEYS[2], ARGV[2])
elseif ARGV[4] == '1' then
  call('ZADD', KEYS[1], now, ARGV[2])
end
if (ARGV[4] == '1' or ARGV[4] == '3') and ARGV[5] ~= '' then
  call('HSET', KEYS[2], ARGV[2], string.format('%d:%s', now, ARGV[5]))
end
local clocks = {}
local reports = call('HGETALL', KEYS[2])
for at = 1, #reports, 2 do
  local reported_at, ahead = string.match(reports[at + 1], '^(%d+):(-?%d+)$')
  reported_at = tonumber(reported_at)
  if not reported_at or reported_at > now or reported_at <= now - ttl then
    call('HDEL', KEYS[2], reports[at])
  elseif reports[at] ~= ARGV[2] then
    clocks[#clocks + 1] = ahead
  end
end
-- Removes the nodes that are silent, and those from before the clock stepped back. Live nodes will report again.
local nodes, members = {}, call('ZRANGE', KEYS[1], 0, -1, 'WITHSCORES')
for at = 1, #members, 2 do
  local reported_at = tonumber(members[at + 1])
  if reported_at > now or reported_at <= now - ttl then
    call('ZREM', KEYS[1], members[at])
  else
    nodes[#nodes + 1] = members[at]
  end
end
return { now, nodes, clocks }
