-- Writes deliveries under their claims. An item is a settle, or a mark, which records that the provider is about to be
-- called.
-- Keys: the deliveries. Arguments, per item: the token followed by the new rev, the expected rev (revs have six
-- bytes), update, lane, body. The last three are empty for a mark.
-- Returns per item: DONE (written), STALE, NOT_FOUND, or the stored value if its rev has changed.

local function mark(key, raw, rev, new_rev)
  local stored_rev, flags = sub(raw, ${delivery.REV.range}), byte(raw, ${delivery.FLAGS})
  local attempted = has_flag(flags, ${FLAG_ATTEMPTED})
  if stored_rev == rev then
    call('SETRANGE', key, '${delivery.FLAGS.offset}', char(attempted and flags or flags + ${FLAG_ATTEMPTED})
      .. sub(raw, ${delivery.ENDED_AT.range}) .. new_rev)
  elseif not (attempted and stored_rev == new_rev) then
    -- This is not a retry of a mark whose reply was lost.
    return raw
  end
  return ${reply.DONE}
end

return each_shard(function(first_key, last_key, first_arg)
  -- Each stored value is replaced with its item's answer.
  local answers = call('MGET', unpack(KEYS, first_key, last_key))
  for item = 1, #answers do
    local key, at = KEYS[first_key + item - 1], first_arg + (item - 1) * 5
    local done, rev, update = ARGV[at], ARGV[at + 1], ARGV[at + 2]
    local raw = written[key] or answers[item]
    local held, answer = raw and held_by(raw, sub(done, 1, ${token.LEN})), ${reply.DONE}
    if not raw then
      answer = ${reply.NOT_FOUND}
    elseif update == '' then
      answer = held and mark(key, raw, rev, sub(done, ${token.LEN} + 1)) or ${reply.STALE}
    elseif held and sub(raw, ${delivery.REV.range}) == rev then
      put(key, sub(key, #root + 2), raw, update, ARGV[at + 3], ARGV[at + 4], done)
    elseif sub(raw, ${delivery.SETTLED_FENCE}, ${delivery.SETTLED_REV.last}) ~= done then
      -- This is not a retry of a settle whose reply was lost.
      answer = held and raw or ${reply.STALE}
    end
    answers[item] = answer
  end
  return { finish(), answers }
end)
