-- Applies transactions in order, and returns DONE or CONFLICT for each.
-- ARGV[1]: the number of shared queues. Then, per transaction: the number of writes, the counter changes, and the writes.
-- A write: key, expected stamp, body (empty deletes), queue number or empty, due time, lists to leave, lists to join.
-- Each of the last two is a concatenation of list keys, each followed by a position.
-- The counter changes are a concatenation too. Each is a group, a delta, the length of a name, and the name.
local WRITE_ARGS, MEMBERSHIP_LEN, COUNTER_FORMAT = 7, ${ID_LEN} + 4, '>c${ID_LEN}i8I8c0'
-- Even, so that pairs stay together, and well below the number of values that `unpack` can return.
local MAX_COMMAND_ARGS = 1000
local argv = ARGV
local shared_count = tonumber(argv[1])

-- Runs a command with any number of arguments, and returns the sum of its replies.
local function call_all(command, key, args)
  local total = 0
  for from = 1, #args, MAX_COMMAND_ARGS do
    total = total + call(command, key, unpack(args, from, math.min(from + MAX_COMMAND_ARGS - 1, #args)))
  end
  return total
end

-- Returns the positions in ARGV at which the transactions start, followed by the end, and each record's stored stamp.
local function read_stamps()
  local starts, keys, stamps, start = { 2 }, {}, {}, 2
  while start <= #argv do
    local first_write = start + 2
    start = first_write + argv[start] * WRITE_ARGS
    for at = first_write, start - 1, WRITE_ARGS do keys[#keys + 1] = argv[at] end
    starts[#starts + 1] = start
  end
  for from = 1, #keys, MAX_COMMAND_ARGS do
    local bodies = call('HMGET', records, unpack(keys, from, math.min(from + MAX_COMMAND_ARGS - 1, #keys)))
    for nth = 1, #bodies do
      local body = bodies[nth]
      stamps[keys[from + nth - 1]] = body and sub(body, ${document.STAMP.range}) or ''
    end
  end
  return starts, stamps
end

-- Appends one or two values to the list `lists[name]`.
local function append(lists, name, first, second)
  local list = lists[name]
  if list then
    local length = #list
    list[length + 1], list[length + 2] = first, second
  else
    lists[name] = { first, second }
  end
end

-- Removes records from every queue but `kept`, until `count` were found. The last queues are the busiest.
local function dequeue(keys, count, kept)
  for number = shared_count - 1, 0, -1 do
    if count == 0 then return end
    if number ~= kept then count = count - call_all('ZREM', queue_key(number), keys) end
  end
  if count == 0 then return end
  -- A record usually leaves the queue in which it was just written or leased.
  for _, number in ipairs(call('ZREVRANGE', grouped_queues, 0, -1)) do
    local removed = tonumber(number) == kept and 0 or call_all('ZREM', queue_key(number), keys)
    if removed > 0 then forget_if_empty(number) end
    count = count - removed
    if count == 0 then return end
  end
end

-- Returns the number of records that were not in the queue yet.
local function add_to_queue(number, entries)
  if tonumber(number) >= shared_count then mark_used(number) end
  return call_all('ZADD', queue_key(number), entries)
end

-- Moves the records of the writes at these positions in ARGV to their queues. A record is in at most one.
local function write_queues(writes)
  local new_entries, entries, keys = {}, {}, {}
  for nth = 1, #writes do
    local at = writes[nth]
    local key, queue = argv[at], argv[at + 3]
    if argv[at + 1] ~= '' then
      append(keys, queue, key)
      if queue ~= '' then append(entries, queue, argv[at + 4], key) end
    elseif queue ~= '' then
      append(new_entries, queue, argv[at + 4], key)
    end
  end
  for queue, args in pairs(new_entries) do add_to_queue(queue, args) end
  for queue, queue_keys in pairs(keys) do
    local moved_count = queue == '' and #queue_keys or add_to_queue(queue, entries[queue])
    dequeue(queue_keys, moved_count, tonumber(queue))
  end
end

local function write_lists(writes)
  local removals, additions = {}, {}
  for nth = 1, #writes do
    local at = writes[nth]
    local key, leave, join = argv[at], argv[at + 5], argv[at + 6]
    for from = 1, #leave, MEMBERSHIP_LEN do
      local member = sub(leave, from, from + MEMBERSHIP_LEN - 1) .. key
      append(removals, bucket_key(member), member)
    end
    for from = 1, #join, MEMBERSHIP_LEN do
      local member = sub(join, from, from + MEMBERSHIP_LEN - 1) .. key
      append(additions, bucket_key(member), '0', member)
    end
  end
  for bucket, args in pairs(removals) do call_all('ZREM', bucket, args) end
  for bucket, args in pairs(additions) do call_all('ZADD', bucket, args) end
end

-- Applies writes to distinct records, with one command per Redis key. Only a script's first write is refused when the
-- server is out of memory, so no transaction is left half applied, and a call that starts with a deletion succeeds.
local function apply(writes)
  local bodies, deleted = {}, {}
  for nth = 1, #writes do
    local key, body = argv[writes[nth]], argv[writes[nth] + 2]
    if body == '' then deleted[#deleted + 1] = key else bodies[#bodies + 1], bodies[#bodies + 2] = key, body end
  end
  local starts_with_deletion = writes[1] and argv[writes[1] + 2] == ''
  if starts_with_deletion then call_all('HDEL', records, deleted) end
  call_all('HSET', records, bodies)
  if not starts_with_deletion then call_all('HDEL', records, deleted) end
  write_queues(writes)
  write_lists(writes)
end

-- Most transactions of a call have the same counter changes. `counts` has the number of transactions for each.
local function write_counters(counts)
  local deltas = {}
  for changes, count in pairs(counts) do
    local from = 1
    while from <= #changes do
      local group, delta, name, next_from = struct.unpack(COUNTER_FORMAT, changes, from)
      local by_name = deltas[group] or {}
      deltas[group], by_name[name], from = by_name, (by_name[name] or 0) + delta * count, next_from
    end
  end
  for group, by_name in pairs(deltas) do
    local key = counters_key(group)
    for name, delta in pairs(by_name) do
      if call('HINCRBY', key, name, string.format('%d', delta)) == 0 then call('HDEL', key, name) end
    end
  end
end

local starts, stamps = read_stamps()
local results, counts, pending, is_pending = {}, {}, {}, {}
for nth = 1, #starts - 1 do
  local first, last = starts[nth] + 2, starts[nth + 1] - 1
  local is_done = true
  for at = first, last, WRITE_ARGS do is_done = is_done and stamps[argv[at]] == argv[at + 1] end
  if is_done then
    for at = first, last, WRITE_ARGS do
      local key = argv[at]
      if is_pending[key] then
        apply(pending)
        pending, is_pending = {}, {}
      end
      pending[#pending + 1], is_pending[key], stamps[key] = at, true, sub(argv[at + 2], ${document.STAMP.range})
    end
    local changes = argv[first - 1]
    counts[changes] = (counts[changes] or 0) + 1
  else
    -- A transaction that finds its own stamps is a repeat of one that was applied.
    is_done = true
    for at = first, last, WRITE_ARGS do
      is_done = is_done and stamps[argv[at]] == sub(argv[at + 2], ${document.STAMP.range})
    end
  end
  results[nth] = is_done and ${reply.DONE} or ${reply.CONFLICT}
end
apply(pending)
write_counters(counts)
return results
