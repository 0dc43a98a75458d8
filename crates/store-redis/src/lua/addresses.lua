-- Reads and backfills the address index. ARGV[1]: the operation.
local call = redis.call
local verbs = {}

-- KEYS: an owner's list in each shard to search. ARGV: the digest to continue after, the limit per term and shard, the
-- terms. Returns a member of a list for each match, or only the digest if the recipient is not in it. An empty string
-- ends each term's matches.
function verbs.find()
  local found, indexes = {}, {}
  for shard, list in ipairs(KEYS) do indexes[shard] = address_index_of(list) end
  for at = 4, #ARGV do
    local hash = address_hash(ARGV[at])
    local first, last = '(' .. hash .. ARGV[2], '[' .. hash .. string.rep('\255', ${NAME_DIGEST_LEN})
    for shard, list in ipairs(KEYS) do
      for _, member in ipairs(call('ZRANGEBYLEX', indexes[shard], first, last, 'LIMIT', 0, ARGV[3])) do
        local digest = string.sub(member, #hash + 1)
        found[#found + 1] = call('ZRANGEBYLEX', list, '[' .. digest, '(' .. digest .. '\255')[1] or digest
      end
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
