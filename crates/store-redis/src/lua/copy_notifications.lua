-- Stores copied notifications and tombstones. ARGV[6]: the operation.
-- A copy arrives in any order, but expiry lists and journals must be in order. Their entries wait in the sorted set
-- `staged`, whose members are the list's name, a zero byte, ORDER_LEN bytes to sort by, and the entry.

local ORDER_LEN = 8
local staged = root .. 'staged'
local verbs = {}

-- KEYS[2..]: the notifications. ARGV[7..]: the arguments of `insert_record` for each.
function verbs.records()
  local at, newest = 7, tonumber(shard_state[4] or '0')
  for item = 2, #KEYS do
    local key = KEYS[item]
    if not written[key] and call('EXISTS', key) == 0 then insert_record(key, at) end
    newest = math.max(newest, (unpack_struct(${notification.POSITION.format}, ARGV[at])))
    at = record_args_end(at)
  end
  write(root .. 'pos', int(newest))
  -- An expiry entry begins with its time, and so sorts by itself.
  for name, entries in pairs(listed) do
    for _, entry in ipairs(entries) do call('ZADD', staged, 0, name .. string.rep('\0', 1 + ORDER_LEN) .. entry) end
  end
  listed = {}
end

-- KEYS[2..]: the notifications. ARGV[7..]: their tombstones.
function verbs.tombstones()
  for item = 2, #KEYS do put_tombstone(sub(KEYS[item], #root + 2), ARGV[item + 5]) end
  save_tombstone_counts()
end

-- Moves the first staged entries to their lists. Returns how many are left.
function verbs.unstage()
  local LAST_INDEX = 1999
  for _, member in ipairs(call('ZRANGE', staged, 0, LAST_INDEX)) do
    local name_end = string.find(member, '\0', 1, true)
    append(sub(member, 1, name_end - 1), sub(member, name_end + ORDER_LEN + 1))
  end
  call('ZREMRANGEBYRANK', staged, 0, LAST_INDEX)
  return call('ZCARD', staged)
end

local left = verbs[ARGV[6]]()
return { finish(), left or 0 }
