-- Suppressions. ARGV[1]: the operation.
-- Each address has a hash whose fields are the second half of a suppression's id and whose values have the
-- `suppression` layout. Each owner has a lexicographically sorted list per shard, whose members are the start time and
-- both halves of the id.
local call, sub = redis.call, string.sub

local function list_member(value, field)
  return sub(value, ${suppression.SINCE.range}) .. sub(KEYS[1], -${ID_LEN}) .. field
end

-- Deletes the address's expired entries if it is at the limit.
local function has_room(since, limit)
  if call('HLEN', KEYS[1]) < limit then return true end
  local all = call('HGETALL', KEYS[1])
  for at = 1, #all, 2 do
    local field, value = all[at], all[at + 1]
    if tonumber(sub(value, ${suppression.UNTIL.range})) <= tonumber(since) then
      tracked_call('HDEL', KEYS[1], field)
      tracked_call('ZREM', KEYS[2], list_member(value, field))
    end
  end
  return call('HLEN', KEYS[1]) < limit
end

-- KEYS: address, list. ARGV[2]: the field; ARGV[3]: since; ARGV[4]: until; ARGV[5]: body; ARGV[6]: a new entry needs
-- fewer than this many others; ARGV[7]: 1 to keep a stored entry that lasts longer; ARGV[8]: 1 if the stored value
-- must be ARGV[9], which is empty for none. Returns the stored value, LIMIT_REACHED or STALE.
local function put()
  local field, since = ARGV[2], ARGV[3]
  local before = call('HGET', KEYS[1], field)
  if ARGV[8] == '1' and (before or '') ~= ARGV[9] then return ${reply.STALE} end
  if not before and not has_room(since, tonumber(ARGV[6])) then return ${reply.LIMIT_REACHED} end
  if before and sub(before, ${suppression.UNTIL.range}) > since then
    if ARGV[7] == '1' and sub(before, ${suppression.UNTIL.range}) > ARGV[4] then return before end
    since = sub(before, ${suppression.SINCE.range})
  end
  local value = since .. ARGV[4] .. ARGV[5]
  if before then tracked_call('ZREM', KEYS[2], list_member(before, field)) end
  tracked_call('HSET', KEYS[1], field, value)
  tracked_call('ZADD', KEYS[2], 0, list_member(value, field))
  log_change()
  return value
end

-- KEYS: address, list. ARGV[2]: the field. Removes the entry only if it is on this owner's list.
local function lift()
  local value = call('HGET', KEYS[1], ARGV[2])
  if value and tracked_call('ZREM', KEYS[2], list_member(value, ARGV[2])) == 1 then tracked_call('HDEL', KEYS[1], ARGV[2]) end
  log_change()
  return 1
end

-- KEYS: addresses. Returns each one's values or WRONG_TYPE, or an empty list if none has any, as is usual.
local function find()
  local found = {}
  if call('EXISTS', unpack(KEYS)) == 0 then return found end
  for at, key in ipairs(KEYS) do found[at] = or_wrong_type(redis.pcall('HVALS', key)) end
  return found
end

-- KEYS[1]: the list. ARGV[2]: only before this member, as a lexicographic range bound; ARGV[3]: limit. Returns members
-- and values (or WRONG_TYPE). Removes members whose entry was evicted or deleted manually, since they would cut every
-- listing short, and returns STALE if more of them may remain.
local ROUNDS = 16
local function list()
  local root = sub(KEYS[1], 1, -(#'sups' + ${NAME_DIGEST_LEN} + 1))
  for _ = 1, ROUNDS do
    local found, gone = {}, false
    for _, at in ipairs(call('ZREVRANGEBYLEX', KEYS[1], ARGV[2], '-', 'LIMIT', 0, ARGV[3])) do
      local address, field = sub(at, ${TIME_DIGITS} + 1, ${TIME_DIGITS} + ${ID_LEN}),
        sub(at, ${TIME_DIGITS} + ${ID_LEN} + 1)
      local value = or_wrong_type(redis.pcall('HGET', root .. 'sup' .. address, field))
      if value then
        found[#found + 1] = at
        found[#found + 1] = value
      else
        gone = true
        tracked_call('ZREM', KEYS[1], at)
      end
    end
    if not gone then return found end
  end
  return ${reply.STALE}
end

-- KEYS: address, list. ARGV[2]: the field. Returns the stored value, or an empty string.
local function get()
  return call('HGET', KEYS[1], ARGV[2]) or ''
end

local verbs = { get = get, put = put, lift = lift, find = find, list = list }
return { verbs[ARGV[1]]() }
