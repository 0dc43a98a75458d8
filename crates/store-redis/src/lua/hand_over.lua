-- Keeps every node from claiming for ARGV[6] milliseconds. With ARGV[7], also starts an era of that name.
call('SET', root .. 'quiet', int(clock() + ARGV[6]))
if ARGV[7] then
  call('SET', root .. 'era', ARGV[7])
  -- Nothing is lost, so a shard that was known to have all that Postgres has need not wait to be compared again.
  if call('HGET', root .. 'mirror', 'compared_era') == era then call('HSET', root .. 'mirror', 'compared_era', ARGV[7]) end
end
return { call('INCR', KEYS[1]) }
