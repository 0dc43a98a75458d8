-- Reads the keys that show whether there is work, in one slot or on a whole server.
-- KEYS: the sequences of the shards, or else any key of the slot. ARGV[1]: the number of shards. Then per shard the
-- highest sequence that this node has seen and its era. Then each key to read, after the letter of its reader. The letter
-- is in upper case if the key existed at the last call.
-- Returns the time in microseconds; the indexes of the shards that have gone back; each shard's sequence and its number
-- of real writes; and for each value that was found its key's index, a queue number or 0, and the value.
local call, sub = redis.call, string.sub
local shard_count = tonumber(ARGV[1])
local first_key = 2 * shard_count + 2
local gone_back, sequences, found = {}, {}, {}

-- Advances every sequence, so that a node also notices the loss of writes that have none, such as a recipient's. `probe`
-- counts the advances that no real write has caused.
local function advance_sequences()
  local names, writes = {}, {}
  for shard = 1, shard_count do
    local root = sub(KEYS[shard], 1, -4)
    names[3 * shard - 2], names[3 * shard - 1], names[3 * shard] = KEYS[shard], root .. 'era', root .. 'probe'
  end
  -- While a slot is migrating, the key that never exists makes the script fail here.
  names[#names + 1] = KEYS[1] .. 'never'
  local state = call('MGET', unpack(names))
  for shard = 1, shard_count do
    local seq, probes = tonumber(state[3 * shard - 2]) or 0, tonumber(state[3 * shard]) or 0
    if tonumber(ARGV[2 * shard]) > seq or ARGV[2 * shard + 1] ~= (state[3 * shard - 1] or '') then
      gone_back[#gone_back + 1] = shard - 1
    end
    sequences[2 * shard - 1], sequences[2 * shard] = seq + 1, seq - probes
    writes[4 * shard - 3], writes[4 * shard - 2] = KEYS[shard], string.format('%d', seq + 1)
    writes[4 * shard - 1], writes[4 * shard] = names[3 * shard], string.format('%d', probes + 1)
  end
  if not gone_back[1] then call('MSET', unpack(writes)) end
end

local function add(at, value, queue)
  if not value or value == '' then return end
  local last = #found
  found[last + 1], found[last + 2], found[last + 3] = at - first_key, queue or 0, value
end

local function first_score(key) return call('ZRANGE', key, 0, 0, 'WITHSCORES')[2] end

local readers = {}
function readers.e(at, key) add(at, call('EXISTS', key) == 1 and '1') end
function readers.h(at, key) add(at, first_score(key)) end
function readers.s(at, key) add(at, call('GETRANGE', key, 0, ${document.STAMP.last_offset})) end

-- The head of each workflow queue that the key lists.
function readers.g(at, key)
  for _, queue in ipairs(call('ZRANGE', key, 0, -1)) do
    add(at, first_score(sub(key, 1, -2) .. 'q' .. queue), tonumber(queue))
  end
end

-- The version of a mirror's partition, or -1 while it is being filled, has lost writes or has been left.
function readers.m(at, key)
  local state = call('HMGET', key, 'version', 'clock', 'fill', 'lost_until', 'replayed_at')
  local is_settled = state[1] and (tonumber(state[2]) or 0) >= tonumber(state[1]) and (state[3] or '0') == '0'
    and (not state[4] or state[5])
  add(at, is_settled and state[1] or '-1')
end

local function read(at) readers[string.lower(sub(ARGV[at], 1, 1))](at, sub(ARGV[at], 2)) end

-- Most keys are missing, and one EXISTS shows that for all of them. Bisection finds the few that have appeared.
local other_indexes, other_keys = {}, {}
local function read_existing(first, last, count)
  if count == 0 then return end
  if first == last then return read(other_indexes[first]) end
  local middle = math.floor((first + last) / 2)
  local in_first_half = call('EXISTS', unpack(other_keys, first, middle))
  read_existing(first, middle, in_first_half)
  read_existing(middle + 1, last, count - in_first_half)
end

if shard_count > 0 then advance_sequences() end
for at = first_key, #ARGV do
  if string.find(ARGV[at], '^%u') then
    read(at)
  else
    other_indexes[#other_indexes + 1], other_keys[#other_keys + 1] = at, sub(ARGV[at], 2)
  end
end
local KEYS_PER_CALL = 1000
for first = 1, #other_keys, KEYS_PER_CALL do
  local last = math.min(first + KEYS_PER_CALL - 1, #other_keys)
  read_existing(first, last, call('EXISTS', unpack(other_keys, first, last)))
end
local time = call('TIME')
return { time[1] * 1000000 + time[2], gone_back, sequences, found }
