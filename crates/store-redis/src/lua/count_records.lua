-- Returns the number of records in the shard.
local total = 0
for _, left in ipairs(call('HVALS', root .. 'live')) do total = total + math.max(tonumber(left), 0) end
return { seq, total }
