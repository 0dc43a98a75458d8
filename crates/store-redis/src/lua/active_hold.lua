-- Returns per shard its sequence and its active hold. The shards have no items.
return each_shard(function() return { seq, hold or '' } end)
