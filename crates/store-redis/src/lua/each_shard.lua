-- Prelude of scripts that write items in several shards of one server.
-- KEYS, per shard: its sequence, then one key per item.
-- ARGV[1]: 1 on a retry after a lost reply. ARGV[2]: the node's time, for due times.
-- ARGV[5..], per shard: the last three arguments of `open_shard`, the number of items, the number of their arguments,
-- and those arguments.

-- Whether an error, such as READONLY or OOM, is about the server and not about one shard's data.
local function is_server_error(text)
  local code = string.match(text, '^%-?(%u+) ')
  return code and code ~= 'ERR' and code ~= 'WRONGTYPE' and code ~= 'BELFRYPAST'
end

-- Calls `run` per shard, with the indexes of its first and last item in KEYS and of its first argument. Returns per
-- shard the list that `run` returned, or the text of its error. The error of a call's only shard fails the call.
local function each_shard(run)
  local replies, key_at, at = {}, 1, 5
  local function run_shard(last_key)
    return open_shard(KEYS[key_at], ARGV[at], ARGV[at + 1], ARGV[at + 2]) or run(key_at + 1, last_key, at + 5)
  end
  if ARGV[at + 3] + 1 == #KEYS then
    local reply = run_shard(#KEYS)
    return type(reply) == 'string' and redis.error_reply(reply) or { reply }
  end
  while KEYS[key_at] do
    if key_at > 1 then reset_buffers() end
    local last_key = key_at + ARGV[at + 3]
    local ok, reply = pcall(run_shard, last_key)
    if not ok then
      reply = type(reply) == 'table' and reply.err or tostring(reply)
      if is_server_error(reply) then return redis.error_reply(reply) end
    end
    replies[#replies + 1] = reply
    key_at, at = last_key + 1, at + 5 + ARGV[at + 4]
  end
  return replies
end

-- Calls `answer` with each item's key and the index of its first argument. Returns per shard its sequence and answers.
local function each_item(args_per_item, answer)
  return each_shard(function(first_key, last_key, at)
    local answers = {}
    for i = 0, last_key - first_key do answers[i + 1] = answer(KEYS[first_key + i], at + i * args_per_item) end
    return { finish(), answers }
  end)
end

