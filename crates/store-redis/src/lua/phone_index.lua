-- The index of phone numbers finds the owners that have texted a number without reading other records. `phones` is a
-- lexicographically sorted set whose members have the `phone_entry` layout.

-- Whether a member's record still exists. A later record may have the same id, but not the same position.
local function is_live_phone_entry(member)
  return sub(member, ${phone_entry.POSITION.range}) == call('GETRANGE',
    root .. 'n' .. sub(member, ${phone_entry.NOTIFICATION.range}), 0, ${notification.POSITION.last_offset})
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
