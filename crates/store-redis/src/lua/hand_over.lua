-- Keeps every node from claiming for ARGV[6] milliseconds. With ARGV[7], also starts an era of that name.

-- Early releases stored records without their labels and phone numbers in the indexes. Later ones noted how far they had
-- indexed, in `x:2` and in the field `seen`, so whatever came after that lacks them. This fixes those bounds for good.
local function close_index_gaps()
  local gap_key, next_ordinal = root .. 'phonegap', shard_state[5] or '0'
  if call('HSETNX', gap_key, 'closed', 1) == 0 then return end
  if call('GET', root .. 'x:2') ~= shard_state[5] then call('SET', root .. 'x:1', next_ordinal) end
  local from, to, seen = unpack(call('HMGET', gap_key, 'from', 'to', 'seen'))
  if (seen or '0') ~= next_ordinal then
    call('HSET', gap_key, 'from', from and tonumber(from) < tonumber(to) and from or seen or '0', 'to', next_ordinal)
  end
  -- They did not tell the mover of their changes either, so it scans once more.
  call('DEL', root .. 'x:2', root .. 'movescan')
end

call('SET', root .. 'quiet', int(clock() + ARGV[6]))
if ARGV[7] then
  call('SET', root .. 'era', ARGV[7])
  close_index_gaps()
  -- Nothing is lost, so a shard that was known to have all that Postgres has need not wait to be compared again.
  if call('HGET', root .. 'mirror', 'compared_era') == era then call('HSET', root .. 'mirror', 'compared_era', ARGV[7]) end
end
return { call('INCR', KEYS[1]) }
