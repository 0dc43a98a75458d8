-- Writes copied entries to keys in the slot of KEYS[1].
-- ARGV, per entry: the command, the key, the field or member, the value or score, and the least time to live or 0.

local call = redis.call

for at = 1, #ARGV, 5 do
  local command, key, field, value, ttl = unpack(ARGV, at, at + 4)
  if field == 'p' and string.sub(key, #KEYS[1] + 1, -${NAME_DIGEST_LEN} - 1) == ':rcp' then
    index_addresses(key, command == 'HSET' and value)
  end
  if command == 'SET' or command == 'RPUSH' then
    call(command, key, value)
  elseif command == 'HSET' then
    call('HSET', key, field, value)
  elseif command == 'HDEL' then
    call('HDEL', key, field)
  else
    call('ZADD', key, value, field)
  end
  if ttl ~= '0' and call('PTTL', key) < tonumber(ttl) then call('PEXPIRE', key, ttl) end
end
