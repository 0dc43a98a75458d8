local NO_CLAIM = string.rep('\0', ${delivery.WORKER.last} - ${delivery.NONCE.offset})

-- Recomputes the notification's state from its deliveries after one was written with `update`. `named`: that delivery
-- has just received its provider's id.
local function roll_up(nid, update, named)
  local key = root .. 'n' .. nid
  local raw = call('GETRANGE', key, '0', '${notification.FINGERPRINT.last_offset}')
  -- The key was deleted or evicted. An error here would fail the whole batch on every retry.
  if #raw < ${notification.LEN} then return end
  if named then
    index_entry(sub(raw, ${notification.POSITION.range}), ordinal_of(raw),
      sub(update, ${update.PROVIDER_TERM.range}), nid)
  end
  for from = ${update.LEN} + 1, #update, ${INDEX_TERM_LEN} do
    local term = sub(update, from, from + ${INDEX_TERM_LEN} - 1)
    if sub(term, ${index_entry.KIND.range}) == 'n' then
      index_phone(raw, nid, term)
    else
      index_entry(sub(raw, ${notification.POSITION.range}), ordinal_of(raw), term, nid)
    end
  end
  local old, was_held, was_ended, count_ =
    unpack_struct(${notification.STATE-DELIVERY_COUNT.format}, raw, ${notification.STATE})
  local state, _, ended = unpack_struct(${update.STATE-ENDED_AT.format}, update)
  local held = (state == ${state.failed} or state == ${state.parked}) and 1 or 0
  if count_ > 1 then
    local ids = call('GETRANGE', key, 0, ${notification.LEN} + count_ * ${ID_LEN} - 1)
    local least, open = 255, false
    ended, held = 0, 0
    for nth = 1, count_ do
      local other = read_head(root .. 'd' .. delivery_id(ids, nth))
      -- A missing delivery must not keep the others' content from expiring.
      if other and #other >= ${delivery.LEN} then
        local one, flags, at = unpack_struct(${delivery.STATE-ENDED_AT.format}, other, ${delivery.STATE})
        if not has_flag(flags, ${FLAG_UNNEEDED}) then least = math.min(least, one) end
        if at == 0 then open = true end
        ended = math.max(ended, at)
        if one == ${state.failed} or one == ${state.parked} then held = 1 end
      end
    end
    if least < 255 then state = least end
    if open then ended = 0 end
  end
  if state == old and ended == was_ended and held == 0 and was_held == 0 then return end
  if state ~= old then index_state(raw, state, nid) end
  if was_held == 1 then call('ZREM', root .. 'holds', nid) end
  call('SETRANGE', key, '${notification.STATE.offset}', pack(${notification.STATE-ENDED_AT.format}, state, held, ended))
  schedule_expiry(raw, nid, ended, held)
end

-- Overwrites the stored delivery `raw` and updates everything derived from it. `update` has the `update` layout. The
-- claim is kept if the next state is still sending. `done`: the bytes to store from SETTLED_FENCE to SETTLED_REV.
local function put(key, id, raw, update, lane, body, done)
  local tenant, collapse, old_length, old, old_flags = byte(raw, ${delivery.QUEUE_LEN}, ${delivery.FLAGS})
  local texts_end = ${delivery.LEN} + tenant + collapse
  local texts, old_lane = sub(raw, ${delivery.LEN} + 1, texts_end), sub(raw, texts_end + 1, texts_end + old_length)
  local state, flags = byte(update, ${update.STATE}, ${update.FLAGS})
  local head, fence, claim =
    sub(update, ${update.STATE}, ${update.REV.last}), sub(raw, ${delivery.FENCE.range}), NO_CLAIM
  if state == ${state.sending} then
    claim = sub(raw, ${delivery.NONCE}, ${delivery.WORKER.last})
    if has_flag(old_flags, ${FLAG_HELD_ALONE}) then
      head = char(state, flags + ${FLAG_HELD_ALONE}) .. sub(update, ${update.ENDED_AT}, ${update.REV.last})
    end
  end
  write(key, sub(raw, 1, ${delivery.LANE_LEN.offset}) .. char(#lane) .. head .. fence .. claim
    .. sub(update, ${update.LEASE_MS}, ${update.DUE_AT.last}) .. done .. texts .. lane .. body)

  if old <= ${state.queued} then dequeue(raw, id) end
  if state <= ${state.queued} then
    enqueue(side_of(flags) .. lane, sub(texts, 1, tenant), queue_member(raw, id), read_u48(update, ${update.DUE_AT}))
  end
  if old == ${state.sending} and state ~= ${state.sending} then release(id) end
  if has_flag(old_flags, ${FLAG_AWAITS_RECEIPT}) then call('ZREM', root .. 'receipts', id) end
  if has_flag(flags, ${FLAG_AWAITS_RECEIPT}) then
    call('ZADD', root .. 'receipts', int(read_u48(update, ${update.RECEIPT_UNTIL})), id)
  end
  if old == ${state.unknown} then call('ZREM', root .. 'unknown', id) end
  if state == ${state.unknown} then call('ZADD', root .. 'unknown', int(read_u48(update, ${update.ENDED_AT})), id) end
  count_state(old, old_lane, -1)
  count_state(state, lane, 1)
  if sinks and state ~= old and (state > ${state.sending} or old > ${state.sending}) then
    journal(id .. char(state) .. sub(update, ${update.REV.range}) .. sub(update, ${update.CHANGED_AT.range}))
  end
  if sinks and (has_flag(flags, ${FLAG_SEEN}) and not has_flag(old_flags, ${FLAG_SEEN})
    or has_flag(flags, ${FLAG_ENGAGED_ONCE}) ~= has_flag(old_flags, ${FLAG_ENGAGED_ONCE})) then
    journal(id .. char(state) .. sub(update, ${update.REV.range}) .. sub(update, ${update.CHANGED_AT.range}), true)
  end
  roll_up(notification_of(raw), update,
    has_flag(flags, ${FLAG_HAS_PROVIDER_REF}) and not has_flag(old_flags, ${FLAG_HAS_PROVIDER_REF}))
  if mover_seen_at and state > ${state.sending} then
    local at = math.max(read_u48(update, ${update.CHANGED_AT}), read_u48(update, ${update.ENDED_AT}))
    changed[notification_of(raw)] = at > 0 and at or read_u48(update, ${update.DUE_AT})
  end
end
