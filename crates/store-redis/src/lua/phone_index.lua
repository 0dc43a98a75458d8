

-- Records that the ordinals from `first` up to `next_ordinal` have been indexed. Usually that takes one command.
local function count_phone_indexed(first, next_ordinal)
  local seen = call('HINCRBY', root .. 'phonegap', 'seen', int(next_ordinal - first)) - (next_ordinal - first)
  if seen == first then return end
  call('HSET', root .. 'phonegap', 'seen', int(seen))
  local from, to = phone_index_gap()
  store_phone_index_gap(from, to, next_ordinal)
end

