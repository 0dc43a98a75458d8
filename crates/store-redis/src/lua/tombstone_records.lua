-- Replaces records with tombstones, regardless of age.
-- KEYS[2..]: the notifications. ARGV[6..], per item: the sum of its deliveries' revs when they were read.
-- Returns per item: 1 (gone) or 0 (kept).
local at, answers = clock(), {}

for item = 2, #KEYS do
  local nid, raw, is_gone = sub(KEYS[item], #root + 2), call('GET', KEYS[item]), true
  if raw then
    local heads, revs = read_heads(raw)
    is_gone = revs == tonumber(ARGV[item + 4])
    if is_gone then tombstone_record(nid, raw, heads, at) end
  end
  answers[item - 1] = is_gone and 1 or 0
end
save_tombstone_counts()
return { finish(), answers }
