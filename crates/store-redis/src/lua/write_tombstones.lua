-- Erases moved records, writes tombstones that the server has lost, or blocks unused ids. Records and ordinary
-- tombstones stay.
-- KEYS[2..]: the notifications. ARGV[6]: 'erase' to replace moved tombstones only, 'unused' to replace none, or
-- 'rebuild'. ARGV[7]: now, capped as in purge.lua. ARGV[8]: a position that later records must exceed. ARGV[9..]: one
-- tombstone per item.
-- Returns per item 0 if the record exists, else 1.
local answers, at = {}, math.min(tonumber(ARGV[7]), clock())

local function write_tombstone(nid, tombstone)
  local stored = call('HGET', tombstone_key(nid, buckets), nid)
  if stored and ARGV[6] == 'unused' then return end
  -- The id of an expired tombstone may have been used again.
  if stored and ARGV[6] == 'rebuild' and read_u48(stored, ${tombstone.REMEMBERED_UNTIL}) <= at then stored = false end
  local old, new = moved_revision(stored), moved_revision(tombstone)
  if (stored and not old) or (not stored and ARGV[6] == 'erase') or (old and new and new <= old) then return end
  if new or read_u48(tombstone, ${tombstone.REMEMBERED_UNTIL}) > at then
    put_tombstone(nid, tombstone)
  else
    delete_tombstone(nid)
  end
end

for item = 2, #KEYS do
  local exists = call('EXISTS', KEYS[item])
  if exists == 0 then write_tombstone(sub(KEYS[item], #root + 2), ARGV[item + 7]) end
  answers[item - 1] = 1 - exists
end
if tonumber(ARGV[8]) > tonumber(shard_state[4] or '0') then write(root .. 'pos', ARGV[8]) end
save_tombstone_counts()
return { finish(), answers }
