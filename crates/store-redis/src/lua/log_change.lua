-- Prelude of scripts whose writes go to the change log. In ARGV[1], a space and the change may follow the operation.
-- Each hash slot has a sorted set of "<version> <previous version> <change>" by version, and a hash with its head.
local change
do
  local space = string.find(ARGV[1], ' ', 1, true)
  if space then ARGV[1], change = string.sub(ARGV[1], 1, space - 1), string.sub(ARGV[1], space + 1) end
end

local function change_log_keys()
  local slot_root = string.match(KEYS[1], '^.-}:')
  return slot_root .. 'changes', slot_root .. 'changehead'
end

-- While the slot is migrating, fail here instead of between a write and its entry.
if change then redis.call('EXISTS', change_log_keys()) end

local function log_change()
  if not change then return end
  local entries, head = change_log_keys()
  local previous = redis.call('HGET', head, 'version') or '0'
  local time = redis.call('TIME')
  local version = string.format('%d', math.max(previous + 1, time[1] * 1000000 + time[2]))
  redis.call('HSET', head, 'version', version)
  redis.call('ZADD', entries, version, version .. ' ' .. previous .. ' ' .. change)
end

