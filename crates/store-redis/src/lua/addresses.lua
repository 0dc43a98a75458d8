-- Reads and backfills the address index. ARGV[1]: the operation.
local call = redis.call
local verbs = {}

-- KEYS[1]: an owner's list. ARGV: the digest to continue after, the limit per term, the terms. Returns a member of that
-- list for each match, or only the digest if the recipient is not in it. An empty string ends each term's matches.
function verbs.find()
  local found = {}
  for at = 4, #ARGV do
    local hash = address_hash(ARGV[at])
    local last = hash .. string.rep('\255', ${NAME_DIGEST_LEN})
    local members = call('ZRANGEBYLEX', address_index, '(' .. hash .. ARGV[2], '[' .. last, 'LIMIT', 0, ARGV[3])
    for _, member in ipairs(members) do
      local digest = string.sub(member, #hash + 1)
      found[#found + 1] = call('ZRANGEBYLEX', KEYS[1], '[' .. digest, '(' .. digest .. '\255')[1] or digest
    end
    found[#found + 1] = ''
  end
  return found
end

-- KEYS: recipients.
function verbs.add()
  for _, key in ipairs(KEYS) do index_addresses(key, call('HGET', key, 'p')) end
  return {}
end

return verbs[ARGV[1]]()
