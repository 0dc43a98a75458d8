-- The index of phone numbers finds the owners that have texted a number without reading other records. `phones` is a
-- lexicographically sorted set whose members have the `phone_entry` layout.

-- Whether a member's record still exists. A later record may have the same id, but not the same position.
local function is_live_phone_entry(member)
  return sub(member, ${phone_entry.POSITION.range}) == call('GETRANGE',
    root .. 'n' .. sub(member, ${phone_entry.NOTIFICATION.range}), 0, ${notification.POSITION.last_offset})
end

-- Older nodes store records without indexing them, also during a rolling upgrade. Returns the ordinals that may be
-- missing from the index, as a half-open range. `seen` is the shard's next ordinal when the range was last stored.
local function phone_index_gap()
  local stored, next_ordinal = call('HMGET', root .. 'phonegap', 'from', 'to', 'seen'), tonumber(shard_state[5] or '0')
  local from, to, seen = tonumber(stored[1] or '0'), tonumber(stored[2] or '0'), tonumber(stored[3] or '0')
  if seen == next_ordinal then return from, to end
  return from < to and from or seen, next_ordinal
end

local function store_phone_index_gap(from, to, next_ordinal)
  call('HSET', root .. 'phonegap', 'from', int(from), 'to', int(to), 'seen', int(next_ordinal))
end

-- Removes the members of deleted records from the next part of the index of phone numbers, in rotation.
local function sweep_phone_index(limit)
  local after = call('HGET', root .. 'phonegap', 'swept') or ''
  local members = call('ZRANGEBYLEX', root .. 'phones', '(' .. after, '+', 'LIMIT', 0, limit)
  for _, member in ipairs(members) do
    if not is_live_phone_entry(member) then call('ZREM', root .. 'phones', member) end
  end
  local swept = members[limit] or ''
  if swept ~= after then call('HSET', root .. 'phonegap', 'swept', swept) end
end

-- Records that the ordinals from `first` up to `next_ordinal` have been indexed. Usually that takes one command.
local function count_phone_indexed(first, next_ordinal)
  local seen = call('HINCRBY', root .. 'phonegap', 'seen', int(next_ordinal - first)) - (next_ordinal - first)
  if seen == first then return end
  call('HSET', root .. 'phonegap', 'seen', int(seen))
  local from, to = phone_index_gap()
  store_phone_index_gap(from, to, next_ordinal)
end

