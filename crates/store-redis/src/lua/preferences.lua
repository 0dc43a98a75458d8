-- Recipient preferences, one opaque string per recipient. ARGV[1]: the operation.
local call = redis.call

-- KEYS: recipient. ARGV[2]: expected value; ARGV[3]: new value; empty means none. Returns 1 if it is now stored, 0 on a
-- conflict.
local function write()
  local now = call('GET', KEYS[1]) or ''
  if now == ARGV[3] then return 1 end
  if now ~= ARGV[2] then return 0 end
  if ARGV[3] == '' then tracked_call('DEL', KEYS[1]) else tracked_call('SET', KEYS[1], ARGV[3]) end
  log_change()
  return 1
end

-- KEYS: recipients. Returns each one's value, or WRONG_TYPE. MGET reports a key of another type as missing, so the keys
-- are read one by one if more of them exist than it found.
local function find()
  local found, unread_count = call('MGET', unpack(KEYS)), call('EXISTS', unpack(KEYS))
  for at = 1, #KEYS do
    if found[at] then unread_count = unread_count - 1 else found[at] = '' end
  end
  if unread_count > 0 then
    for at, key in ipairs(KEYS) do found[at] = or_wrong_type(redis.pcall('GET', key)) or '' end
  end
  return found
end

-- KEYS: recipient.
local function remove()
  tracked_call('DEL', KEYS[1])
  log_change()
  return 1
end

local verbs = { write = write, remove = remove, find = find }
return { verbs[ARGV[1]]() }
