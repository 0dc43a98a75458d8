-- Lists accepted deliveries whose receipt deadline has passed. ARGV[6]: the time; ARGV[7]: limit; ARGV[8]: offset.
local answers = {}
for _, id in ipairs(call('ZRANGEBYSCORE', root .. 'receipts', '-inf', ARGV[6], 'LIMIT', ARGV[8], ARGV[7])) do
  local raw = call('GET', root .. 'd' .. id)
  if raw then answers[#answers + 1] = { id, raw } end
end
return { seq, answers }
