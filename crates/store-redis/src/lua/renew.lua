-- Extends the leases of claims that still hold, even if they have expired.
-- Keys: the deliveries. Arguments: one token per item. Returns per item whether the claim holds.
local now = clock()
return each_item(1, function(key, at)
  local raw = read_head(key)
  local held = raw and held_by(raw, ARGV[at])
  if held then
    local lease_until = now + read_u48(raw, ${delivery.LEASE_MS})
    -- Always change the expiry, so that a renewal can be detected.
    if lease_until == read_u48(raw, ${delivery.LEASE_UNTIL}) then lease_until = lease_until + 1 end
    call('SETRANGE', key, ${delivery.LEASE_UNTIL.offset}, pack(${delivery.LEASE_UNTIL.format}, lease_until))
    lease(sub(key, #root + 2), lease_until)
  end
  return held and 1 or 0
end)
