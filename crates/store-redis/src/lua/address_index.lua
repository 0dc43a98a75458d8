-- The address index finds profiles by email address or phone number. Each shard has a sorted set whose members are the
-- hash of an address's term and a recipient's digest. The hash is too short to identify an address.
-- It has a name of the search index's family, which a copy skips.
local function address_index_of(key)
  return string.match(key, '^.-}') .. ':x:0'
end
local address_index = address_index_of(KEYS[1])

local function address_hash(address)
  local term = string.find(address, '[^ -~]') and '?' or string.lower(address)
  return struct.pack('>I4', tonumber(string.sub(redis.sha1hex(term), 1, 8), 16))
end

local function address_members(key, json)
  local members = {}
  if not json then return members end
  local _, profile = pcall(cjson.decode, json)
  if type(profile) ~= 'table' then return members end
  for _, address in ipairs({ type(profile.email) == 'table' and profile.email.email or false, profile.phone }) do
    if type(address) == 'string' then members[address_hash(address) .. string.sub(key, -${NAME_DIGEST_LEN})] = true end
  end
  return members
end

-- Call it before the profile in `key` becomes `json`, which is false for a deletion.
local function index_addresses(key, json)
  local members = address_members(key, json)
  for member in pairs(members) do redis.call('ZADD', address_index, '0', member) end
  for member in pairs(address_members(key, redis.call('HGET', key, 'p'))) do
    if not members[member] then redis.call('ZREM', address_index, member) end
  end
end

