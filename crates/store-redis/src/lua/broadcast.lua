-- Broadcasts. Each owner has a hash of broadcasts by id; a value is the zero-padded rev followed by an opaque body. The
-- same hash tag holds each broadcast's content and the list of active broadcasts, whose members are an owner's digest
-- and an id. Chunks of rows are separate strings in any slot. ARGV[1]: the operation.
local call, sub = redis.call, string.sub

-- KEYS: owner's hash, active list, content. ARGV[2]: id; ARGV[3]: value; ARGV[4]: content; ARGV[5]: maximum number of
-- broadcasts.
local function create()
  local before = call('HGET', KEYS[1], ARGV[2])
  if before then return { before, call('GET', KEYS[3]) or '' } end
  if call('HLEN', KEYS[1]) >= tonumber(ARGV[5]) then return {} end
  call('SET', KEYS[3], ARGV[4])
  call('HSET', KEYS[1], ARGV[2], ARGV[3])
  return { ARGV[3], ARGV[4] }
end

-- KEYS: owner's hash, active list. ARGV[2]: id; ARGV[3]: expected rev; ARGV[4]: value; ARGV[5]: list member; ARGV[6]: 1
-- if the broadcast is now active.
local function write()
  local now = call('HGET', KEYS[1], ARGV[2])
  if now == ARGV[4] then return 1 end
  if not now or sub(now, 1, ${BROADCAST_REV_LEN}) ~= ARGV[3] then return 0 end
  call('HSET', KEYS[1], ARGV[2], ARGV[4])
  if ARGV[6] == '1' then call('ZADD', KEYS[2], 0, ARGV[5]) else call('ZREM', KEYS[2], ARGV[5]) end
  return 1
end

-- KEYS: owner's hash, active list, content. ARGV[2]: id; ARGV[3]: expected rev; ARGV[4]: list member.
local function remove()
  local now = call('HGET', KEYS[1], ARGV[2])
  if not now then return 1 end
  if sub(now, 1, ${BROADCAST_REV_LEN}) ~= ARGV[3] then return 0 end
  call('HDEL', KEYS[1], ARGV[2])
  call('ZREM', KEYS[2], ARGV[4])
  call('DEL', KEYS[3])
  return 1
end

-- KEYS: owner's hash. ARGV[2]: id.
local function get_one()
  return call('HGET', KEYS[1], ARGV[2]) or ''
end

local function all()
  return call('HVALS', KEYS[1])
end

-- KEYS: a content or a chunk.
local function text()
  return call('GET', KEYS[1])
end

-- KEYS: the active list. ARGV[2]: start, as a lexicographic range bound; ARGV[3]: limit. Returns members and values,
-- and removes members that have no value.
local function active()
  local root, found = sub(KEYS[1], 1, -(#'walks' + 1)), {}
  for _, member in ipairs(call('ZRANGEBYLEX', KEYS[1], ARGV[2], '+', 'LIMIT', 0, ARGV[3])) do
    local value = call('HGET', root .. 'bro' .. sub(member, 1, ${NAME_DIGEST_LEN}), sub(member, ${NAME_DIGEST_LEN} + 1))
    if not value then call('ZREM', KEYS[1], member) end
    found[#found + 1] = member
    found[#found + 1] = value or ''
  end
  return found
end

-- KEYS: a chunk. ARGV[2]: its rows.
local function put()
  call('SET', KEYS[1], ARGV[2])
  return 1
end

-- As put. ARGV[3]: the rows that the chunk must have.
local function swap()
  return text() == ARGV[3] and put() or 0
end

-- KEYS: chunks.
local function clear()
  call('UNLINK', unpack(KEYS))
  return 1
end

local verbs = {
  create = create,
  write = write,
  remove = remove,
  one = get_one,
  all = all,
  text = text,
  active = active,
  put = put,
  swap = swap,
  clear = clear,
}
return { verbs[ARGV[1]]() }
