-- Reads and backfills the index of phone numbers. ARGV[6]: the operation.
local MAX_STEPS = 256

-- Returns the ordinals that an early release stored without indexing them, as a half-open range (see hand_over.lua).
local function phone_index_gap()
  local stored = call('HMGET', root .. 'phonegap', 'from', 'to')
  return tonumber(stored[1] or '0'), tonumber(stored[2] or '0')
end

-- ARGV[7]: the term; ARGV[8]: the bound to continue from, or empty. Returns each owner's newest notification, and the
-- next bound, which is empty at the end.
local function find()
  local hash, found = sub(ARGV[7], ${index_entry.HASH.range}), {}
  local bound = ARGV[8] ~= '' and ARGV[8] or '(' .. hash .. string.rep('\255', ${phone_entry.LEN})
  for _ = 1, MAX_STEPS do
    local member = call('ZREVRANGEBYLEX', root .. 'phones', bound, '[' .. hash, 'LIMIT', 0, 1)[1]
    if not member then return { seq, found, '' } end
    if is_live_phone_entry(member) then
      found[#found + 1] = sub(member, ${phone_entry.NOTIFICATION.range})
      -- Skip the owner's older notifications.
      member = sub(member, 1, ${phone_entry.OWNER_HASH.last})
    end
    bound = '(' .. member
  end
  return { seq, found, bound }
end

-- Returns the first epoch that has records at or after an ordinal.
local function first_epoch_from(ordinal)
  for _, epoch in ipairs(call('ZRANGE', root .. 'epochs', 0, -1)) do
    if tonumber(epoch) >= floor(ordinal / EPOCH) then return tonumber(epoch) end
  end
end

-- Returns the start of the gap, the end of its first epoch, its own end, and the notifications in that first part.
-- Every notification has exactly one owner entry in the search index.
local function unindexed()
  local from, to = phone_index_gap()
  local epoch, found = from < to and first_epoch_from(from), {}
  if not epoch then return { seq, from, to, to, found } end
  for bucket = 0, BUCKETS - 1 do
    local text = call('GET', root .. 'x' .. int(epoch) .. ':' .. int(bucket)) or ''
    for at = 1, #text, ${index_entry.LEN} do
      if sub(text, at, at) == 'o' then
        local nid = sub(text, at + ${index_entry.NOTIFICATION.offset}, at + ${index_entry.NOTIFICATION.last_offset})
        local head = call('GETRANGE', root .. 'n' .. nid, 0, ${notification.ORDINAL.last_offset})
        if head ~= '' and ordinal_of(head) >= from and ordinal_of(head) < to then found[#found + 1] = nid end
      end
    end
  end
  return { seq, from, math.min((epoch + 1) * EPOCH, to), to, found }
end

-- ARGV[7], ARGV[8]: the part of the gap that `unindexed` returned. ARGV[9..]: the id and term of each SMS in it.
local function add()
  for at = 9, #ARGV, 2 do
    local raw = call('GETRANGE', root .. 'n' .. ARGV[at], 0, ${notification.OWNER_HASH.last_offset})
    if raw ~= '' then index_phone(raw, ARGV[at], ARGV[at + 1]) end
  end
  local from, to = phone_index_gap()
  -- The gap starts earlier than this part only if the server has lost writes meanwhile.
  if from >= tonumber(ARGV[7]) then from = math.max(from, math.min(tonumber(ARGV[8]), to)) end
  call('HSET', root .. 'phonegap', 'from', int(from))
  return { seq }
end

local verbs = { find = find, unindexed = unindexed, add = add }
return verbs[ARGV[6]]()
