-- One partition of the change log. KEYS[1]: any key in its slot. ARGV[1]: the operation.
local call = redis.call
local entries, head = change_log_keys()
local verbs = { append = log_change }

-- ARGV[2]: limit. Returns each entry's version, previous version and change.
function verbs.pending()
  local found = {}
  for at, member in ipairs(call('ZRANGE', entries, 0, ARGV[2] - 1)) do
    found[3 * at - 2], found[3 * at - 1], found[3 * at] = string.match(member, '^(%d+) (%d+) (.*)$')
  end
  return found
end

-- ARGV[2]: the last version to remove.
function verbs.remove() call('ZREMRANGEBYSCORE', entries, '-inf', ARGV[2]) end

function verbs.head() return { call('HGET', head, 'version') or 0, call('HGET', head, 'replayed') or 0 } end

-- ARGV[2]: the last version that was replayed.
function verbs.replayed()
  for _, field in ipairs({ 'version', 'replayed' }) do
    if tonumber(call('HGET', head, field) or 0) < tonumber(ARGV[2]) then call('HSET', head, field, ARGV[2]) end
  end
end

return verbs[ARGV[1]]()
