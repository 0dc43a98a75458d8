-- Installation-wide data, one hash per kind. ARGV[1]: the operation.
local verb, root = ARGV[1], string.sub(KEYS[1], 1, -8)
local call = redis.call

local function secret()
  call('HSETNX', KEYS[1], 'secret', ARGV[2])
  return call('HGET', KEYS[1], 'secret')
end

-- Makes an empty store the installation with this secret, whose keys are about to be restored.
local function replace_secret()
  call('HDEL', KEYS[1], 'keyslost')
  return call('HSET', KEYS[1], 'secret', ARGV[2])
end

-- Returns the layout version and shard count. The first caller sets them.
local function layout()
  call('HSETNX', KEYS[1], 'layout', ARGV[2])
  call('HSETNX', KEYS[1], 'shards', ARGV[3])
  return call('HMGET', KEYS[1], 'layout', 'shards')
end

-- Returns the layout version and shard count without initialising them.
local function read_layout()
  return call('HMGET', KEYS[1], 'layout', 'shards')
end

local function markers() return call('HGETALL', root .. 'markers') end

-- ARGV[2]: the layout version with markers. ARGV[3]: name. ARGV[4]: value, or none to remove it.
local function set_marker()
  if ARGV[4] then call('HSET', root .. 'markers', ARGV[3], ARGV[4]) else call('HDEL', root .. 'markers', ARGV[3]) end
  -- A missing layout must stay missing, so that `restore_installation` notices the loss.
  if call('HEXISTS', KEYS[1], 'layout') == 1 then call('HSET', KEYS[1], 'layout', ARGV[2]) end
  return markers()
end

-- Restores lost installation data from what a node remembers, and records that the API keys were lost with it. ARGV[4]:
-- the secret, or empty if the node does not need it. ARGV[5]: 1 if the node is running with a history database. Then the
-- names and values of the markers.
-- Returns whether any template is stored, the names of the markers, then the stored values.
local function restore_installation()
  if call('HEXISTS', KEYS[1], 'layout') == 0 then
    call('HSET', KEYS[1], 'layout', ARGV[2], 'shards', ARGV[3], 'keyslost', 1)
    if ARGV[6] then call('HSET', root .. 'markers', unpack(ARGV, 6)) end
  end
  local has_templates = call('EXISTS', root .. 'templates')
  -- This node may have the last copy of the secret that unlocks the history database. It replaces the one that another
  -- node has generated on finding the store empty, which protects nothing until that node has stored its templates.
  local may_replace = ARGV[5] == '1' and has_templates == 0
  if ARGV[4] ~= '' then call(may_replace and 'HSET' or 'HSETNX', KEYS[1], 'secret', ARGV[4]) end
  local names = call('HKEYS', root .. 'markers')
  return { has_templates, names, unpack(call('HMGET', KEYS[1], 'layout', 'shards', 'secret', 'lost')) }
end

-- ARGV[2]: when a node noticed that writes were lost. The latest time stays.
local function record_loss()
  if tonumber(call('HGET', KEYS[1], 'lost') or 0) < tonumber(ARGV[2]) then call('HSET', KEYS[1], 'lost', ARGV[2]) end
end

-- Returns `key`, or KEYS_LOST if it is missing and the keys were lost, since it may then have existed. ARGV[3]: 1 if
-- the node has seen the installation initialised.
local function key_or_lost(key)
  if key then return key end
  local gone = ARGV[3] == '1' and call('HEXISTS', KEYS[1], 'layout') == 0
  return (gone or call('HEXISTS', KEYS[1], 'keyslost') == 1) and ${reply.KEYS_LOST}
end

-- A member of `keyages` is a counter of this many digits, then the key's id. Its score is the creation time.
local KEY_COUNTER_DIGITS = 12

local function key_of_member(member)
  return call('HGET', root .. 'keys', string.sub(member, KEY_COUNTER_DIGITS + 1))
end

-- The tenant index: `keysof:<tenant>` is a tenant's part of `keyages`, `owners` lists "<tenant>/<environment>", and
-- `keysindexed` has the members that both cover. An unreadable key has an empty owner.
local function index_key(member, tenant, owner)
  local created_at = call('ZSCORE', root .. 'keyages', member)
  if not created_at then return end
  if owner ~= '' then
    call('ZADD', root .. 'keysof:' .. tenant, created_at, member)
    call('ZADD', root .. 'owners', 0, owner)
  end
  call('ZADD', root .. 'keysindexed', 0, member)
end

-- ARGV[2..]: member, tenant and owner of each key.
local function index_keys()
  for at = 2, #ARGV, 3 do index_key(ARGV[at], ARGV[at + 1], ARGV[at + 2]) end
  return 1
end

-- ARGV[2], ARGV[3]: first and last index, newest first. Returns the number of keys examined, which is 0 if the index is
-- complete, and the member and body of those that it lacks.
local function unindexed_keys()
  if call('ZCARD', root .. 'keysindexed') == call('ZCARD', root .. 'keyages') then return { 0, {} } end
  local members, found = call('ZREVRANGE', root .. 'keyages', ARGV[2], ARGV[3]), {}
  for _, member in ipairs(members) do
    if not call('ZSCORE', root .. 'keysindexed', member) then
      found[#found + 1] = member
      found[#found + 1] = key_of_member(member) or ''
    end
  end
  return { #members, found }
end

-- ARGV[2]: start after this owner; ARGV[3]: limit.
local function list_owners()
  return call('ZRANGEBYLEX', root .. 'owners', '(' .. ARGV[2], '+', 'LIMIT', 0, ARGV[3])
end

-- ARGV[2..]: id, hash, creation time, body, tenant, owner. Creating a key acknowledges that the keys were lost.
local function create_key()
  call('HDEL', KEYS[1], 'keyslost')
  if tracked_call('HSETNX', root .. 'keys', ARGV[2], ARGV[5]) == 0 then return 0 end
  tracked_call('HSETNX', root .. 'keyhashes', ARGV[3], ARGV[2])
  -- The counter keeps creation order within one millisecond.
  local member = string.format('%0' .. KEY_COUNTER_DIGITS .. 'd', call('HLEN', root .. 'keys')) .. ARGV[2]
  tracked_call('ZADD', root .. 'keyages', ARGV[4], member)
  index_key(member, ARGV[6], ARGV[7])
  log_change()
  return 1
end

local function key_by_hash()
  local id = call('HGET', root .. 'keyhashes', ARGV[2])
  return key_or_lost(id and call('HGET', root .. 'keys', id))
end

local function key_by_id()
  return call('HGET', root .. 'keys', ARGV[2])
end

-- ARGV[2], ARGV[3]: first and last index, in creation order; ARGV[4], optional: only this tenant's keys.
local function list_keys()
  local found, list = {}, root .. (ARGV[4] and 'keysof:' .. ARGV[4] or 'keyages')
  for i, member in ipairs(call('ZRANGE', list, ARGV[2], ARGV[3])) do found[i] = key_of_member(member) end
  return found
end

-- Compare-and-swap, so that concurrent revocations keep the first revocation time.
local function put_key()
  if call('HGET', root .. 'keys', ARGV[2]) ~= ARGV[3] then return 0 end
  tracked_call('HSET', root .. 'keys', ARGV[2], ARGV[4])
  log_change()
  return 1
end

-- A template attachment is a hash, keyed by its digest, of the content and the versions that use it.
local function content_key(digests, nth)
  return root .. 'att' .. string.sub(digests, nth * ${ATTACHMENT_DIGEST_LEN} - (${ATTACHMENT_DIGEST_LEN} - 1),
    nth * ${ATTACHMENT_DIGEST_LEN})
end

-- ARGV[5]: the concatenated attachment digests; then each content. An existing version is left unchanged, and may hold
-- its attachments inline.
local function store_template(stored_at)
  local version, digests = ARGV[2], ARGV[5]
  if tracked_call('HSETNX', root .. 'templates', version, ARGV[3]) == 1 and digests ~= '' then
    tracked_call('HSET', root .. 'templatefiles', version, digests)
  end
  tracked_call('ZADD', root .. 'templateages', 'GT', stored_at or ARGV[4], version)
  if digests == '' or call('HGET', root .. 'templatefiles', version) ~= digests then return 1 end
  for nth = 1, #digests / ${ATTACHMENT_DIGEST_LEN} do
    local content = content_key(digests, nth)
    if call('HEXISTS', content, 'content') == 0 then tracked_call('HSET', content, 'content', ARGV[5 + nth]) end
    tracked_call('HSET', content, version, '')
  end
  return 1
end

-- Returns the files, then each attachment's digest and content.
local function template()
  local files = call('HGET', root .. 'templates', ARGV[2])
  if not files then return false end
  local found, digests = { files }, call('HGET', root .. 'templatefiles', ARGV[2]) or ''
  for nth = 1, #digests / ${ATTACHMENT_DIGEST_LEN} do
    local content = call('HGET', content_key(digests, nth), 'content')
    if content then
      found[#found + 1] = string.sub(digests, nth * ${ATTACHMENT_DIGEST_LEN} - (${ATTACHMENT_DIGEST_LEN} - 1),
        nth * ${ATTACHMENT_DIGEST_LEN})
      found[#found + 1] = content
    end
  end
  return found
end

local function drop_template(version)
  local digests = call('HGET', root .. 'templatefiles', version) or ''
  for nth = 1, #digests / ${ATTACHMENT_DIGEST_LEN} do
    local content = content_key(digests, nth)
    tracked_call('HDEL', content, version)
    if call('HLEN', content) <= 1 then tracked_call('HDEL', content, 'content') end
  end
  tracked_call('HDEL', root .. 'templatefiles', version)
  tracked_call('HDEL', root .. 'templates', version)
  tracked_call('ZREM', root .. 'templateages', version)
end

-- ARGV as for `store_template`, with the expected stamp in place of the time. Empty files delete the version.
local function rewrite_template()
  local files = call('HGET', root .. 'templates', ARGV[2])
  if not files or string.sub(files, ${document.STAMP.range}) ~= ARGV[4] then return 0 end
  local stored_at = call('ZSCORE', root .. 'templateages', ARGV[2]) or '+inf'
  drop_template(ARGV[2])
  return ARGV[3] == '' and 1 or store_template(stored_at)
end

-- ARGV[2]: delete versions last stored by this time; ARGV[3]: limit; ARGV[4]: the time to set on the versions that this
-- node still uses, which follow.
local function purge_templates()
  for i = 5, #ARGV do call('ZADD', root .. 'templateages', 'XX', 'GT', ARGV[4], ARGV[i]) end
  for _, version in ipairs(call('ZRANGEBYSCORE', root .. 'templateages', '-inf', ARGV[2], 'LIMIT', 0, ARGV[3])) do
    drop_template(version)
  end
  return 1
end

-- The first caller sets the hold's time. It is later than the last released hold, which no shard accepts again.
local function put_hold()
  local freed = tonumber(call('HGET', KEYS[1], 'freed') or '-1')
  call('HSETNX', KEYS[1], 'hold', string.format('%d', math.max(tonumber(ARGV[2]), freed + 1)))
  return call('HGET', KEYS[1], 'hold')
end

local function hold()
  return call('HGET', KEYS[1], 'hold')
end

local function lifted_hold()
  return call('HGET', KEYS[1], 'freed')
end

local function drop_hold()
  if call('HGET', KEYS[1], 'hold') == ARGV[2] then
    call('HDEL', KEYS[1], 'hold')
    call('HSET', KEYS[1], 'freed', ARGV[2])
  end
  return 1
end

-- Pauses are stored by id in the `pause` layout. ARGV[2]: id; ARGV[3]: until; ARGV[4]: since; ARGV[5]: body; ARGV[6]:
-- maximum number of pauses. Returns whether it was already active and its start time, or an empty string at the limit.
local function put_pause()
  local pauses, since = root .. 'pauses', ARGV[4]
  local before = call('HGET', pauses, ARGV[2])
  if not before and call('HLEN', pauses) >= tonumber(ARGV[6]) then return '' end
  local was_active = before and string.sub(before, ${pause.UNTIL.range}) > since
  if was_active then since = string.sub(before, ${pause.SINCE.range}) end
  tracked_call('HSET', pauses, ARGV[2], ARGV[3] .. since .. ARGV[5])
  return (was_active and '1' or '0') .. since
end

local function drop_pause()
  local value = call('HGET', root .. 'pauses', ARGV[2])
  if value then tracked_call('HDEL', root .. 'pauses', ARGV[2]) end
  return value
end

local function pauses()
  return call('HVALS', root .. 'pauses')
end

-- Deletes and returns the pauses that have ended by ARGV[2], a zero-padded time.
local function drop_expired_pauses()
  local all, expired = call('HGETALL', root .. 'pauses'), {}
  for at = 1, #all, 2 do
    if string.sub(all[at + 1], ${pause.UNTIL.range}) <= ARGV[2] then
      tracked_call('HDEL', root .. 'pauses', all[at])
      expired[#expired + 1] = all[at + 1]
    end
  end
  return expired
end

local verbs = {
  secret = secret,
  replace_secret = replace_secret,
  layout = layout,
  markers = markers,
  set_marker = set_marker,
  fixed = read_layout,
  stand = restore_installation,
  record_loss = record_loss,
  create_key = create_key,
  key_by_hash = key_by_hash,
  key_by_id = key_by_id,
  list_keys = list_keys,
  list_owners = list_owners,
  unindexed_keys = unindexed_keys,
  index_keys = index_keys,
  put_key = put_key,
  keep_template = store_template,
  template = template,
  rewrite_template = rewrite_template,
  purge_templates = purge_templates,
  put_hold = put_hold,
  hold = hold,
  lifted_hold = lifted_hold,
  drop_hold = drop_hold,
  put_pause = put_pause,
  drop_pause = drop_pause,
  pauses = pauses,
  drop_over = drop_expired_pauses,
}
return { verbs[verb]() }
