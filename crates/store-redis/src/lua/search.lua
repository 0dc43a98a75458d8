-- Searches the index for one term, newest first. Scans a bounded number of index keys.
-- ARGV[6]: only before this position; ARGV[7]: limit; ARGV[8]: the term. ARGV[9], if the term is a label: the owner's
-- term, which replaces it in the records from before the first that has labels (see hand_over.lua).
-- Returns ids with positions (restored ones also with their low byte), and the position to continue from (nil at the
-- end). Records that differ only in the low byte are returned together, even beyond the limit.
local before, limit, term, owner_term = tonumber(ARGV[6]), tonumber(ARGV[7]), ARGV[8], ARGV[9]
local kind = sub(term, ${index_entry.KIND.range})
local MAX_INDEX_KEYS = 1024
local found, next_, scanned = {}, false, 0

-- Returns false once the limit is reached.
local function scan_key(key, entry)
  scanned = scanned + 1
  local text = call('GET', key)
  local matches, from = {}, 1
  while text do
    local at = string.find(text, entry, from, true)
    if not at then break end
    if at % ${index_entry.LEN} == 1 then
      matches[#matches + 1] = at
      from = at + ${index_entry.LEN}
    else
      from = at + 1
    end
  end
  local pos_of = function(at)
    return (unpack_struct(${index_entry.POSITION.format}, text, at + ${index_entry.POSITION.offset}))
  end
  -- The entries of a state, a provider's id or a new address are appended when they arise, not in order of position.
  if kind == 's' or kind == 'v' or kind == 'a' then
    table.sort(matches, function(one, other) return pos_of(one) < pos_of(other) end)
  end
  for i = #matches, 1, -1 do
    local pos = pos_of(matches[i])
    -- A record that entered a state twice has two entries.
    if pos < before and pos ~= next_ then
      if #found >= limit then return false end
      found[#found + 1] = { sub(text, matches[i] + ${index_entry.NOTIFICATION.offset},
        matches[i] + ${index_entry.NOTIFICATION.last_offset}), pos }
      next_ = pos
    end
  end
  return true
end

local function scan_epoch(epoch, entry)
  if byte(entry) ~= OWNER_KIND then return scan_key(index_key(epoch * EPOCH, entry), entry) end
  for chunk = EPOCH / CHUNK - 1, 0, -1 do
    if not scan_key(index_key(epoch * EPOCH + chunk * CHUNK, entry), entry) then return false end
  end
  return true
end

-- Returns the position to continue from, or false at the end.
local function scan_epochs()
  local epochs = call('ZREVRANGEBYSCORE', root .. 'epochs', '(' .. ARGV[6], '-inf', 'WITHSCORES', 'LIMIT', 0, 256)
  local is_complete = #epochs < 512
  local labelled_from = owner_term and tonumber(call('GET', root .. 'x:1')) or 0
  for i = 1, #epochs, 2 do
    local epoch = tonumber(epochs[i])
    if not scan_epoch(epoch, epoch * EPOCH < labelled_from and owner_term or term) then return next_ end
    if scanned >= MAX_INDEX_KEYS and not (is_complete and i + 2 > #epochs) then return tonumber(epochs[i + 1]) end
  end
  return not is_complete and tonumber(epochs[#epochs])
end

-- Counts the entries of one kind. Unlike ZLEXCOUNT, these commands are in the documented ACL rule.
local function count_restored(entry_kind)
  local key = root .. 'restored'
  local function rank_of(start)
    local member = call('ZRANGEBYLEX', key, '[' .. start, '+', 'LIMIT', 0, 1)[1]
    return member and call('ZRANK', key, member) or call('ZCARD', key)
  end
  return rank_of(char(byte(entry_kind) + 1)) - rank_of(entry_kind)
end

-- Merges in the restored records from `before` down to `resume`. Returns the position to continue from.
local function add_restored(resume)
  -- A record has one owner entry and, if it has labels, one brand entry.
  local entry = owner_term and count_restored('b') < count_restored('o') and owner_term or term
  local members = call('ZREVRANGEBYLEX', root .. 'restored',
    '(' .. entry .. pack(${index_entry.POSITION.format}, before),
    '[' .. entry .. pack(${index_entry.POSITION.format}, resume or 0), 'LIMIT', 0, limit + 1)
  if #members == 0 then return resume end
  local last = members[#members]
  local last_position = sub(last, 1, ${index_entry.POSITION.last})
  for _, member in ipairs(call('ZREVRANGEBYLEX', root .. 'restored', '(' .. last, '[' .. last_position)) do
    members[#members + 1] = member
  end
  -- The entry from before the record moved may still be in its epoch.
  local is_found = {}
  for _, one in ipairs(found) do is_found[one[1] .. int(one[2])] = true end
  for _, member in ipairs(members) do
    local nid = sub(member, ${index_entry.NOTIFICATION.range})
    local pos = unpack_struct(${index_entry.POSITION.format}, member, ${index_entry.POSITION})
    if not is_found[nid .. int(pos)] then found[#found + 1] = { nid, pos, position_low_byte(nid) } end
  end
  table.sort(found, function(one, other) return one[2] > other[2] end)
  if #found <= limit then return resume end
  while found[#found][2] < found[limit][2] do found[#found] = nil end
  return found[limit][2]
end

return { seq, found, add_restored(scan_epochs()) }
