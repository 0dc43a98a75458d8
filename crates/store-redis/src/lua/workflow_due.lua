-- Leases the records that are due. ARGV[1]: now. ARGV[2]: when they are due again. ARGV[3]: the number of shared queues.
-- ARGV[4]: the requests, each a queue number and a limit. Returns the request's index and the earliest due time
-- afterwards for each queue that has entries, and the keys and bodies.
local REQUEST_FORMAT, REQUEST_LEN = '>BI2', 3
local shared_count = tonumber(ARGV[3])
local found, heads, has_entries = {}, {}, {}

local function lease_from(number, limit)
  local queue = queue_key(number)
  local keys = call('ZRANGEBYSCORE', queue, '-inf', ARGV[1], 'LIMIT', 0, limit)
  if keys[1] and number >= shared_count then mark_used(number) end
  for _, key in ipairs(keys) do
    local body = call('HGET', records, key)
    if body then
      call('ZADD', queue, ARGV[2], key)
      found[#found + 1] = key
      found[#found + 1] = body
    else
      call('ZREM', queue, key)
      forget_if_empty(number)
    end
  end
end

for _, number in ipairs(call('ZRANGE', grouped_queues, 0, -1)) do has_entries[tonumber(number)] = true end
for index = 0, #ARGV[4] / REQUEST_LEN - 1 do
  local number, limit = struct.unpack(REQUEST_FORMAT, ARGV[4], index * REQUEST_LEN + 1)
  if number < shared_count or has_entries[number] then
    if limit > 0 then lease_from(number, limit) end
    local first = call('ZRANGE', queue_key(number), 0, 0, 'WITHSCORES')[2]
    if first then heads[#heads + 1], heads[#heads + 2] = index, tonumber(first) end
  end
end
return { heads, found }
