-- Opens the shard of a script that runs on one shard.
-- KEYS[1], ARGV[1], ARGV[2] and ARGV[5]: the arguments of `open_shard`.
do
  local rollback = open_shard(KEYS[1], ARGV[1], ARGV[2], ARGV[5])
  if rollback then return redis.error_reply(rollback) end
end

