-- A sorted set of the sinks' journal names, by the time of their last registration.
local registry = root .. 'named'

-- Registers the sinks in ARGV[from..to]. All names are also kept in one string, which every shard script reads anyway.
local function register_sinks(now, from, to)
  for at = from, to do call('ZADD', registry, int(now), ARGV[at]) end
  local all = table.concat(call('ZRANGE', registry, 0, -1), ' ')
  if all == '' then call('DEL', root .. 'sinks') else call('SET', root .. 'sinks', all) end
end

