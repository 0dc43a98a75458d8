-- Prelude of every shard script. Times are Unix milliseconds. Placeholders are replaced with numbers from
-- codec/layout.rs; codec/placeholders.rs has the syntax.
-- ARGV[3]: the time, or -1 for the server's. ARGV[4]: the channel for waking workers.
local KEYS, ARGV, tonumber = KEYS, ARGV, tonumber
local call, pack, unpack_struct, sub, floor = redis.call, struct.pack, struct.unpack, string.sub, math.floor
local byte, char = string.byte, string.char

-- The open shard.
local root, shard_state, seq, era, wake_message
-- After a restore from backup, deliveries due at or before this time are held. Usually unset.
local hold, after_hold
-- The names of the sinks' journals. Usually unset.
local sinks
-- When a node last looked for records to move to the history store. Unset without history.
local mover_seen_at

-- `sequence_key`: the shard's other keys share its name up to "seq", and so its slot. `seen_sequence`: the highest that
-- this node has seen. `known_era`: the era it knows, or "?". `wake`: the message for waking workers.
-- Returns the text of an error if the shard must not be used.
local function open_shard(sequence_key, seen_sequence, known_era, wake)
  root, wake_message = sub(sequence_key, 1, -4), wake
  -- Reads the small values that many scripts need in one call. The last key never exists: while a slot is migrating, a
  -- missing key may already have moved, so the script fails here, before any write, instead of halfway.
  shard_state = call('MGET', sequence_key, root .. 'era', root .. 'floor', root .. 'pos', root .. 'ord',
    root .. 'buckets', root .. 'hold', root .. 'quiet', root .. 'sinks', root .. 'mover', root .. 'never')
  seq, era = tonumber(shard_state[1] or '0'), shard_state[2] or ''
  hold, sinks, mover_seen_at = shard_state[7], shard_state[9], shard_state[10]
  after_hold = hold and '(' .. hold or '-inf'
  if tonumber(seen_sequence) > seq or (known_era ~= '?' and known_era ~= era) then
    -- This server has lost writes that another one acknowledged. Refuse reads and writes until this node has replayed
    -- what it knows.
    return 'BELFRYPAST the shard has gone back to ' .. seq
  end
end

-- Returns the store's time. Few scripts need it.
local function clock()
  local given = tonumber(ARGV[3])
  if given >= 0 then return given end
  local time = call('TIME')
  return time[1] * 1000 + floor(time[2] / 1000)
end

-- Formats an integer. Redis would format a Lua number as a float, which costs more than most calls. Cached, because
-- most numbers recur within a batch.
local digits = {}
local function int(number)
  local text = digits[number]
  if not text then
    text = string.format('%d', number)
    digits[number] = text
  end
  return text
end

-- State codes run from least to most finished. Codes up to `queued` mean that the delivery is waiting.

-- A delivery's value is the `delivery` header, then the queue name, collapse group and lane, then a body that only Rust
-- reads. Header fields written by a claim or a mark override the body. Scripts read and write in place and only
-- the fields they need: unpacking the whole header costs more than all their other work.

-- Offset of the last byte before the body when all three strings have their maximum length.
local HEAD_LAST_OFFSET = ${delivery.LEN} + 3 * 255 - 1

-- Buffered writes that `finish` sets together: by key, and as MSET arguments.
local written, values = {}, {}

local function write(key, value)
  local at = #values
  written[key], values[at + 1], values[at + 2] = value, key, value
end

local function whole(key)
  return written[key] or call('GET', key)
end

-- Returns at least everything before the body, or nil if the key is missing.
local function read_head(key)
  local raw = written[key] or call('GETRANGE', key, '0', int(HEAD_LAST_OFFSET))
  if raw == '' then return nil end
  return raw
end

local function has_flag(flags, bit)
  return flags % (bit + bit) >= bit
end

-- Reads a 48-bit big-endian number.
local function read_u48(raw, from)
  return (unpack_struct('>I6', raw, from))
end

local function notification_of(raw)
  return sub(raw, ${delivery.NOTIFICATION.range})
end

local function lane_of(raw)
  local tenant, collapse, lane = byte(raw, ${delivery.QUEUE_LEN}, ${delivery.LANE_LEN})
  local from = ${delivery.LEN} + tenant + collapse
  return sub(raw, from + 1, from + lane)
end

-- Whether the delivery is claimed with this token (fence and nonce). Every write under a claim checks this.
local function held_by(raw, token)
  return byte(raw, ${delivery.STATE}) == ${state.sending}
    and sub(raw, ${delivery.FENCE}, ${delivery.NONCE.last}) == token
end
