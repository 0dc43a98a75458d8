-- Writes deliveries under their claims.
-- KEYS[2..]: the deliveries. ARGV[6..], per item: the token followed by the new rev, the expected rev (revs have six
-- bytes), update, lane, body.
-- Returns as mark_attempted does.
-- Each stored value is replaced with its item's answer.
local answers = call('MGET', unpack(KEYS, 2))
for item = 2, #KEYS do
  local key, at = KEYS[item], 6 + (item - 2) * 5
  local done, rev, update = ARGV[at], ARGV[at + 1], ARGV[at + 2]
  local raw = written[key] or answers[item - 1]
  local held, answer = raw and held_by(raw, sub(done, 1, ${token.LEN})), ${reply.DONE}
  if not raw then
    answer = ${reply.NOT_FOUND}
  elseif held and sub(raw, ${delivery.REV.range}) == rev then
    put(key, sub(key, #root + 2), raw, update, ARGV[at + 3], ARGV[at + 4], done)
  elseif sub(raw, ${delivery.SETTLED_FENCE}, ${delivery.SETTLED_REV.last}) ~= done then
    -- This is not a retry of a settle whose reply was lost.
    answer = held and raw or ${reply.STALE}
  end
  answers[item - 1] = answer
end
return { finish(), answers }
