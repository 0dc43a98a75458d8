-- Ends expired claims.
-- Keys: the deliveries. Arguments, per item: the token and lease expiry that were seen, the expected rev, update,
-- lane, body.
-- Returns as settle does. If there is no claim, returns STALE with the stored value: this may be a retry of a
-- reclaim whose reply was lost.
local now = clock()
return each_item(6, function(key, at)
  local update = ARGV[at + 3]
  local raw = read_head(key)
  local answer = ${reply.DONE}
  if not raw then
    answer = ${reply.NOT_FOUND}
  elseif byte(raw, ${delivery.STATE}) ~= ${state.sending} then
    answer = { ${reply.STALE}, whole(key) }
  elseif not held_by(raw, ARGV[at]) or read_u48(raw, ${delivery.LEASE_UNTIL}) ~= tonumber(ARGV[at + 1])
    or read_u48(raw, ${delivery.LEASE_UNTIL}) > now then
    answer = ${reply.STALE}
  elseif sub(raw, ${delivery.REV.range}) ~= ARGV[at + 2] or byte(update, ${update.STATE}) == ${state.sending} then
    answer = whole(key)
  else
    put(key, sub(key, #root + 2), raw, update, ARGV[at + 4], ARGV[at + 5],
      sub(raw, ${delivery.SETTLED_FENCE}, ${delivery.SETTLED_REV.last}))
  end
  return answer
end)
