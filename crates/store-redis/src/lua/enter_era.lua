-- Finishes recovery and returns the sequence and era.
-- ARGV[6]: the highest sequence this node has seen.
-- ARGV[7]: a description of the loss for operators, or empty.
-- ARGV[8]: the era in which the node found the shard.
-- ARGV[9]: the name of a new era, which makes all other nodes recover too. If another node has begun an era in the
-- meantime, that one stays.
-- ARGV[10]: the server's run id. ARGV[11]: how long claims are refused if a new era begins.
-- ARGV[12]: 1 to refuse them in any case.
-- ARGV[13..]: this node's sinks. The shard may have lost their registration, and would then journal no changes.
local MAX_LOSS_REPORTS = 100
if tonumber(ARGV[6]) > seq then call('SET', KEYS[1], ARGV[6]) end
local is_new_era = era == ARGV[8] and ARGV[9] ~= ''
if is_new_era then
  era = ARGV[9]
  call('SET', root .. 'era', era)
  -- The latest eras' names. The key looks like one of the search index, which a copy skips.
  call('RPUSH', root .. 'x:3', era)
  call('LTRIM', root .. 'x:3', -MAX_LOSS_REPORTS, -1)
end
if is_new_era or ARGV[12] == '1' then call('SET', root .. 'quiet', int(clock() + ARGV[11])) end
if ARGV[7] ~= '' then
  if call('RPUSH', root .. 'losses', ARGV[7]) > MAX_LOSS_REPORTS then
    call('LTRIM', root .. 'losses', -MAX_LOSS_REPORTS, -1)
    call('LPUSH', root .. 'losses', call('LPOP', root .. 'losses') .. '; earlier reports are only in the log')
  end
end
if ARGV[13] then register_sinks(clock(), 13, #ARGV) end
call('SET', root .. 'run', ARGV[10])
return { call('INCR', KEYS[1]), era }
