-- Writes deliveries without a claim.
-- Keys: the deliveries. Arguments, per item: the expected rev, the fence in the next state (empty if none),
-- update, lane, body.
-- Returns per item: DONE (written), NOT_FOUND, or the stored value.
return each_item(5, function(key, at)
  local named, update = ARGV[at + 1], ARGV[at + 2]
  local raw = read_head(key)
  local answer = ${reply.DONE}
  if not raw then
    answer = ${reply.NOT_FOUND}
  elseif sub(raw, ${delivery.REV.range}) ~= ARGV[at]
    or (byte(raw, ${delivery.STATE}) == ${state.sending}) ~= (byte(update, ${update.STATE}) == ${state.sending})
    or (named ~= '' and named ~= sub(raw, ${delivery.FENCE.range})) then
    -- A write without a claim may neither end a claim nor create one.
    answer = whole(key)
  else
    put(key, sub(key, #root + 2), raw, update, ARGV[at + 3], ARGV[at + 4],
      sub(raw, ${delivery.SETTLED_FENCE}, ${delivery.SETTLED_REV.last}))
  end
  return answer
end)
