-- Key names of one shard's workflow data.
-- A hash of opaque bodies, each beginning with its stamp, by record key.
local records = root .. 'r'
-- A sorted set of record keys by due time.
local function queue_key(number) return root .. 'q' .. number end
-- A sorted set of the numbers of the tenant groups' queues that have entries. The last used has the highest score.
local grouped_queues = root .. 'g'
local function mark_used(number)
  local last = call('ZRANGE', grouped_queues, -1, -1, 'WITHSCORES')
  if last[1] ~= tostring(number) then call('ZADD', grouped_queues, (last[2] or 0) + 1, number) end
end
local function forget_if_empty(number)
  if call('EXISTS', queue_key(number)) == 0 then call('ZREM', grouped_queues, number) end
end
-- A sorted set in lexicographic order, whose members are a list's key, a big-endian position and a record key. Most
-- lists have one or two entries, and a Redis key for each would take more memory than they do, so lists share 4,096
-- buckets. The bucket comes from the bytes after the partition.
local function bucket_key(list)
  local high, low = string.byte(list, 3, 4)
  return root .. 'l' .. string.char(high % 16, low)
end
-- A hash of numbers by name.
local function counters_key(group) return root .. 'c' .. group end

