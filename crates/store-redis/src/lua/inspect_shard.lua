-- Returns the shard's sequence, era and recorded losses, the id of the server that last wrote it, and the current run
-- id, which is empty if the server does not reveal it to scripts. Then the newest position and the mirror's clock, which
-- both say when the shard was last written, and the latest eras.
local info = redis.pcall('INFO', 'server')
local run = type(info) == 'string' and string.match(info, 'run_id:(%x+)') or ''
return { seq, era, call('LRANGE', root .. 'losses', 0, -1), call('GET', root .. 'run') or '', run,
  shard_state[4] or '0', call('HGET', root .. 'mirror', 'clock') or '0', call('LRANGE', root .. 'x:3', 0, -1) }
