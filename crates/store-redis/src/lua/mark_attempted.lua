-- Records that the provider is about to be called.
-- Keys: the deliveries. Arguments, per item: token, expected rev, new rev (six bytes each).
-- Returns per item: DONE (written), STALE, NOT_FOUND, or the stored value if its rev has changed.
return each_item(3, function(key, at)
  local raw = read_head(key)
  local answer = ${reply.DONE}
  if not raw then
    answer = ${reply.NOT_FOUND}
  elseif not held_by(raw, ARGV[at]) then
    answer = ${reply.STALE}
  else
    local rev, flags = sub(raw, ${delivery.REV.range}), byte(raw, ${delivery.FLAGS})
    local attempted = has_flag(flags, ${FLAG_ATTEMPTED})
    if rev == ARGV[at + 1] then
      call('SETRANGE', key, '${delivery.FLAGS.offset}', char(attempted and flags or flags + ${FLAG_ATTEMPTED})
        .. sub(raw, ${delivery.ENDED_AT.range}) .. ARGV[at + 2])
    elseif not (attempted and rev == ARGV[at + 2]) then
      -- This is not a retry of a call whose reply was lost.
      answer = call('GET', key)
    end
  end
  return answer
end)
