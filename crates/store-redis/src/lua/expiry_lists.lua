-- Removes the entries of moved records from the expiry lists, where they would otherwise stay until they are due.
-- Records move in about the order of the lists, so those entries are at the front.
local MAX_TRIMMED_ENTRIES = 2048

-- Whether the entry's record exists and has been neither reopened nor held since.
local function is_current_entry(entry, nid)
  local head = call('GETRANGE', root .. 'n' .. nid, ${notification.HELD.offset}, ${notification.ENDED_AT.last_offset})
  return head == '\0' .. sub(entry, ${expiry_entry.ENDED_AT.range})
end

-- Passes the entries at the front of a list that ended by `by` to `keeps`, and removes those that it rejects. Stops
-- when `keeps` returns nil, or after `max_kept` entries that stay. Returns whether a further call may remove more.
local function trim_expiry_list(name, by, max_kept, keeps)
  local key, seen, kept, is_done = root .. name, 0, {}, false
  while not is_done and seen < MAX_TRIMMED_ENTRIES do
    -- Often the first entry is already too new, so begin with a small chunk.
    local chunk = seen == 0 and 4 or 32
    local entries = call('LRANGE', key, int(seen), int(seen + chunk - 1))
    is_done = #entries < chunk
    for i = 1, #entries do
      local entry, stays = entries[i], nil
      if #kept < max_kept and unpack_struct(${expiry_entry.ENDED_AT.format}, entry) <= by then
        stays = keeps(entry, sub(entry, ${expiry_entry.NOTIFICATION}))
      end
      if stays == nil then
        is_done = true
        break
      end
      if stays then kept[#kept + 1] = entry end
      seen = seen + 1
    end
  end
  if #kept == seen then return false end
  call('LTRIM', key, int(seen), -1)
  local reversed = {}
  for i = 1, #kept do reversed[i] = kept[#kept + 1 - i] end
  call_chunked('LPUSH', key, reversed)
  return not is_done
end

-- Like `trim_expiry_list`, for all content expiry lists.
local function trim_content_lists(by, max_kept, keeps)
  local has_more = false
  for _, keep in ipairs(call('SMEMBERS', root .. 'keeps')) do
    has_more = trim_expiry_list('c' .. keep, by, max_kept, keeps) or has_more
  end
  return has_more
end
