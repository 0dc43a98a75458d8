-- Deletes the content of a finished record, regardless of age.
-- KEYS[2]: the notification. ARGV[6]: the sum of its deliveries' revs when they were read.
-- Returns 1 (gone) or 0 (kept).
local raw = call('GET', KEYS[2])
if raw then
  local _, revs = read_heads(raw)
  if revs ~= tonumber(ARGV[6]) then return { finish(), 0 } end
  drop_inputs(sub(KEYS[2], #root + 2), raw)
end
return { finish(), 1 }
