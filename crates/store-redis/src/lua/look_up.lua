-- Reads records or their tombstones. KEYS[2..]: the notifications.
-- Returns per item a list of the record without its inputs and each delivery, or the tombstone, or nil.
local answers, buckets = {}, tombstone_buckets()
for item = 2, #KEYS do
  local nid, raw = sub(KEYS[item], #root + 2), call('GET', KEYS[item])
  if raw then
    local answer = { sub(raw, 1, #raw - inputs_len(raw)) }
    for nth = 1, byte(raw, ${notification.DELIVERY_COUNT}) do
      answer[nth + 1] = call('GET', root .. 'd' .. delivery_id(raw, nth))
    end
    answers[item - 1] = answer
  else
    answers[item - 1] = call('HGET', tombstone_key(nid, buckets), nid)
  end
end
return { seq, answers }
