-- Stores what a node has merged from its remembered writes, and looks for the notifications that it has accepted.
-- ARGV[6]: the highest fence seen. Then five values per item (KEYS[2..]). For a delivery: the stored bytes from REV to
-- NONCE as they were read, the token and worker of a claim to restore or else empty, update, lane, body. For a
-- notification, all are empty.
-- Returns per item: DONE (written, or present), STALE (changed since it was read) or NOT_FOUND.
local answers, has_written = {}, false
if tonumber(ARGV[6]) > tonumber(shard_state[3] or '0') then call('SET', root .. 'floor', ARGV[6]) end

local function replay(key, id, at)
  local raw, claim, update = read_head(key), ARGV[at + 1], ARGV[at + 2]
  if not raw then return ${reply.NOT_FOUND} end
  if sub(raw, ${delivery.REV}, ${delivery.NONCE.last}) ~= ARGV[at] then return ${reply.STALE} end
  if claim ~= '' then
    local lease_until = clock() + read_u48(raw, ${delivery.LEASE_MS})
    raw = sub(raw, 1, ${delivery.REV.last}) .. sub(claim, 1, ${token.LEN})
      .. pack(${delivery.LEASE_UNTIL.format}, lease_until) .. sub(claim, ${token.LEN} + 1)
      .. sub(raw, ${delivery.LEASE_MS})
    lease(id, lease_until)
  end
  put(key, id, raw, update, ARGV[at + 3], ARGV[at + 4],
    sub(raw, ${delivery.SETTLED_FENCE}, ${delivery.SETTLED_REV.last}))
  has_written = true
  return ${reply.DONE}
end

for item = 2, #KEYS do
  local key, at = KEYS[item], 7 + (item - 2) * 5
  local id = sub(key, #root + 2)
  if ARGV[at] ~= '' then
    answers[item - 1] = replay(key, id, at)
  elseif call('EXISTS', key) == 1 or call('HGET', tombstone_key(id, tombstone_buckets()), id) then
    answers[item - 1] = ${reply.DONE}
  else
    answers[item - 1] = ${reply.NOT_FOUND}
  end
end
-- The sequence says how much of the old history survived, so it rises only if something was written.
return { has_written and finish() or seq, answers }
