-- KEYS: the eras of shards on one server, or of one shard on a Cluster. Returns each, or nil if it has none.
return redis.call('MGET', unpack(KEYS))
