-- Reads and deletes any keys in the slot of KEYS[1], for a copy of the store. ARGV[1]: the operation.

local call = redis.call
local verbs = {}

-- ARGV: cursor, pattern, number of keys to aim for. Returns the next cursor and the keys.
function verbs.scan()
  local MAX_STEPS = 32
  local cursor, found = ARGV[2], {}
  for _ = 1, MAX_STEPS do
    local page = call('SCAN', cursor, 'MATCH', ARGV[3], 'COUNT', ARGV[4])
    cursor = page[1]
    for _, key in ipairs(page[2]) do found[#found + 1] = key end
    if cursor == '0' or #found >= tonumber(ARGV[4]) then break end
  end
  return { cursor, found }
end

-- Returns the next cursor, and fields with their values. A member's value is its score, a list item's field its index.
local function read_page(key, shape, cursor)
  local PAGE = 32
  if shape == 'none' then return '0', {} end
  if shape == 'string' then return '0', { '', call('GET', key) } end
  if shape == 'hash' then return unpack(call('HSCAN', key, cursor, 'COUNT', PAGE)) end
  local entries = {}
  if shape == 'zset' then
    entries = call('ZRANGE', key, cursor, cursor + PAGE - 1, 'WITHSCORES')
  else
    for at, item in ipairs(call('LRANGE', key, cursor, cursor + PAGE - 1)) do
      entries[2 * at - 1], entries[2 * at] = struct.pack('>I8', cursor + at), item
    end
  end
  return #entries < 2 * PAGE and '0' or string.format('%d', cursor + PAGE), entries
end

-- ARGV: maximum entries, maximum bytes, cursor within the first key, keys. Returns the number of keys finished, the
-- cursor within the next one, and each page's key, type, time to live and entries.
function verbs.read()
  local FIRST_KEY = 5
  local room, bytes, cursor, at, pages = tonumber(ARGV[2]), tonumber(ARGV[3]), ARGV[4], FIRST_KEY, {}
  while ARGV[at] and room > 0 and bytes > 0 do
    local key = ARGV[at]
    local shape, entries = call('TYPE', key).ok, nil
    cursor, entries = read_page(key, shape, cursor)
    for _, text in ipairs(entries) do bytes = bytes - #text end
    room = room - #entries / 2
    pages[#pages + 1] = { key, shape, call('PTTL', key), entries }
    if cursor == '0' then at = at + 1 end
  end
  return { at - FIRST_KEY, cursor, pages }
end

-- ARGV: sorted sets, each followed by a member. Returns the scores, empty where there is none.
function verbs.scores()
  local scores = {}
  for at = 2, #ARGV, 2 do scores[at / 2] = call('ZSCORE', ARGV[at], ARGV[at + 1]) or '' end
  return scores
end

-- ARGV: sorted sets. Returns their total number of members.
function verbs.members()
  local count = 0
  for at = 2, #ARGV do count = count + call('ZCARD', ARGV[at]) end
  return count
end

-- ARGV: attachment keys. Returns those that have a content.
function verbs.with_content()
  local found = {}
  for at = 2, #ARGV do
    if call('HEXISTS', ARGV[at], 'content') == 1 then found[#found + 1] = ARGV[at] end
  end
  return found
end

-- Returns the keys of the shard's records and lists, as workflow_keys.lua names them.
function verbs.record_keys()
  local found = { KEYS[1] .. 'wf:r' }
  for bucket = 0, 4095 do
    local key = KEYS[1] .. 'wf:l' .. struct.pack('>I2', bucket)
    if call('EXISTS', key) == 1 then found[#found + 1] = key end
  end
  return found
end

function verbs.delete()
  for at = 2, #ARGV do call('UNLINK', ARGV[at]) end
end

-- KEYS[1]: the lock. ARGV: the start of the expected value (empty: none), the new value (empty deletes). Returns the
-- value afterwards.
function verbs.lock()
  local held = call('GET', KEYS[1]) or ''
  if string.sub(held, 1, math.max(#ARGV[2], 1)) ~= ARGV[2] then return held end
  if ARGV[3] == '' then call('DEL', KEYS[1]) else call('SET', KEYS[1], ARGV[3]) end
  return ARGV[3]
end

return verbs[ARGV[1]]()
