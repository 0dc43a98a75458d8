-- Reads workflow data. ARGV[1]: the operation.
local verbs = {}

-- ARGV: record keys. Returns their bodies, empty where there is none.
function verbs.records()
  local bodies = {}
  for at = 2, #ARGV do bodies[at - 1] = call('HGET', records, ARGV[at]) or '' end
  return bodies
end

local function list_end() return '[' .. ARGV[2] .. string.rep('\255', 4 + ${ID_LEN}) end

local function read_entries(command, from, to)
  local entries = call(command, bucket_key(ARGV[2]), from, to, 'LIMIT', 0, ARGV[4])
  for at, member in ipairs(entries) do entries[at] = sub(member, ${ID_LEN} + 1) end
  return entries
end

-- ARGV: list, the entry to start after (or empty), limit. Returns entries: each a position and a record key.
function verbs.list() return read_entries('ZRANGEBYLEX', '(' .. ARGV[2] .. ARGV[3], list_end()) end

function verbs.list_descending()
  return read_entries('ZREVRANGEBYLEX', ARGV[3] == '' and list_end() or '(' .. ARGV[2] .. ARGV[3], '(' .. ARGV[2])
end

-- ARGV: group. Returns names and values.
function verbs.counters() return call('HGETALL', counters_key(ARGV[2])) end

return verbs[ARGV[1]]()
