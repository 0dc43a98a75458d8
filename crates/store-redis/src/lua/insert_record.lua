-- Inserts a record that comes from the history store or from a copy, at its old position. Writes no journal entries.
-- A record's arguments: its value, its index terms, and the numbers of duplicate lines and of attachments. Then the
-- duplicate lines, per delivery its value and receipt deadline, and per attachment its digest and content.

local function insert_delivery(id, raw, receipt_until, fence_floor)
  local state, flags, ended, rev = unpack_struct(${delivery.STATE-REV.format}, raw, ${delivery.STATE})
  if fence_floor then
    -- Every claim raises the rev by one, and the fence by one above the floor, so no earlier fence is higher than this.
    local fence = pack(${delivery.FENCE.format}, fence_floor + rev)
    raw = sub(raw, 1, ${delivery.FENCE.offset}) .. fence .. sub(raw, ${delivery.FENCE.last} + 1)
  end
  write(root .. 'd' .. id, raw)
  count_state(state, lane_of(raw), 1)
  if state <= ${state.queued} then
    local tenant = sub(raw, ${delivery.LEN} + 1, ${delivery.LEN} + byte(raw, ${delivery.QUEUE_LEN}))
    enqueue(side_of(flags) .. lane_of(raw), tenant, queue_member(raw, id), read_u48(raw, ${delivery.DUE_AT}))
  end
  if state == ${state.sending} then lease(id, read_u48(raw, ${delivery.LEASE_UNTIL})) end
  if state == ${state.unknown} then call('ZADD', root .. 'unknown', int(ended), id) end
  if has_flag(flags, ${FLAG_AWAITS_RECEIPT}) then call('ZADD', root .. 'receipts', receipt_until, id) end
end

-- The first term is the one that `position_low_byte` reads.
local function insert_index(nid, raw, terms)
  call('SET', root .. 'i' .. nid, sub(terms, 1, ${INDEX_TERM_LEN}))
  for from = ${INDEX_TERM_LEN} + 1, #terms, ${INDEX_TERM_LEN} do
    local term = sub(terms, from, from + ${INDEX_TERM_LEN} - 1)
    if sub(term, ${index_entry.KIND.range}) == 'n' then
      index_phone(raw, nid, term)
    else
      index_entry(sub(raw, ${notification.POSITION.range}), ${RESTORED_ORDINAL}, term, nid)
    end
  end
  local state, held, ended = unpack_struct(${notification.STATE-ENDED_AT.format}, raw, ${notification.STATE})
  index_state(raw, state, nid)
  schedule_expiry(raw, nid, ended, held)
  call('HINCRBY', root .. 'live', int(RESTORED_EPOCH), 1)
end

-- Returns the index in ARGV that follows the record whose arguments start at `at`.
local function record_args_end(at)
  return at + 4 + ARGV[at + 2] + 2 * byte(ARGV[at], ${notification.DELIVERY_COUNT}) + 2 * ARGV[at + 3]
end

-- Without `fence_floor`, the deliveries keep the fences in their values.
local function insert_record(key, at, fence_floor)
  local nid, raw, deliveries_at = sub(key, #root + 2), ARGV[at], at + 4 + ARGV[at + 2]
  local deliveries = byte(raw, ${notification.DELIVERY_COUNT})
  write(key, raw)
  insert_index(nid, raw, ARGV[at + 1])
  call_chunked('RPUSH', root .. 'r' .. nid, { unpack(ARGV, at + 4, deliveries_at - 1) })
  for nth = 1, deliveries do
    local from = deliveries_at + 2 * (nth - 1)
    insert_delivery(delivery_id(raw, nth), ARGV[from], ARGV[from + 1], fence_floor)
  end
  for from = deliveries_at + 2 * deliveries, record_args_end(at) - 1, 2 do
    -- A copy leaves a content empty if it has already sent it.
    call(ARGV[from + 1] == '' and 'HSETNX' or 'HSET', root .. 'att' .. ARGV[from], 'content', ARGV[from + 1])
    call('HSET', root .. 'att' .. ARGV[from], nid, '')
  end
end
