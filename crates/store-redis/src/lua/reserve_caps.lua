-- Reserves capacity in cap ledgers: for each provider call, in all of its ledgers or in none.
-- After ARGV[1], per call: its number of caps, its reservation, its maximum duration, and each cap's limit and window.
-- Returns the time, then per call either 1, or the index of the full ledger, until when it is full, and when the first
-- call in flight that may free capacity ends.

-- Formats an integer. Cached, because the calls in a batch share most numbers.
local digits = {}
local function int(number)
  digits[number] = digits[number] or string.format('%.0f', number)
  return digits[number]
end
-- Maximum number of expired reservations deleted per new one.
local MAX_DROPPED = 128

-- The ledger expires once none of its current reservations counts. Finalising a reservation early does not shorten
-- that.
local function extend_expiry(key, card, latest, window)
  local left = int(latest + window - now)
  -- A new key has no expiry, which GT treats as infinite.
  if card == 1 then call('PEXPIRE', key, left) else call('PEXPIRE', key, left, 'GT') end
end

-- Returns nothing on success. Otherwise returns until when the ledger is full, and by when a call in flight may free
-- capacity.
local function reserve(key, reservation, limit, window, ends_by)
  local score = int(ends_by)
  -- Add the reservation first and remove it if there is no room, which is rare.
  local new = call('ZADD', key, 'NX', score, reservation) == 1
  local card = call('ZCARD', key)
  if new and card <= limit then return extend_expiry(key, card, ends_by, window) end
  if not new then
    local counts = tonumber(call('ZSCORE', key, reservation)) > now - window
    call('ZADD', key, 'GT', score, reservation)
    -- A retry of the same call already has its reservation.
    if counts then return extend_expiry(key, card, ends_by, window) end
  end
  local counting = call('ZCOUNT', key, '(' .. int(now - window), '+inf')
  local gone = card - counting
  if gone > 0 then call('ZREMRANGEBYRANK', key, 0, math.min(gone, MAX_DROPPED) - 1) end
  if counting <= limit then return extend_expiry(key, card, ends_by, window) end
  call('ZREM', key, reservation)
  local nth = call('ZREVRANGE', key, limit - 1, limit - 1, 'WITHSCORES')
  local now_on = '(' .. int(now)
  local open = ''
  if counting - 1 - call('ZCOUNT', key, now_on, '+inf') < limit then
    open = call('ZRANGEBYSCORE', key, now_on, '+inf', 'WITHSCORES', 'LIMIT', 0, 1)[2]
  end
  return int(nth[2] + window), open
end

-- Like `reserve`, for a call that may be in a group.
local function reserve_call(ledger, calls, reservation, limit, window, ends_by)
  if calls == ledger then return reserve(ledger, reservation, limit, window, ends_by) end
  local group = group_of(calls)
  local previous = call('ZSCORE', ledger, group)
  local until_, open = reserve(ledger, group, limit, window, ends_by)
  if until_ then return until_, open end
  local card = call('ZCARD', calls)
  if previous and card == 0 then call('ZADD', calls, previous, group) end
  call('ZADD', calls, 'GT', int(ends_by), reservation)
  extend_expiry(calls, card + 1, ends_by, window)
end

local answers, key, at = { int(now) }, 1, 2
while at <= #ARGV do
  local ledgers, reservation, ends_by = tonumber(ARGV[at]), ARGV[at + 1], now + ARGV[at + 2]
  local answer = 1
  for one = 0, ledgers - 1 do
    local limit_at = at + 3 + 2 * one
    local until_, open = reserve_call(KEYS[key + 2 * one], KEYS[key + 2 * one + 1], reservation,
      tonumber(ARGV[limit_at]), tonumber(ARGV[limit_at + 1]), ends_by)
    if until_ then
      for before = 0, one - 1 do end_reservation(KEYS[key + 2 * before], KEYS[key + 2 * before + 1], reservation) end
      answer = { one, until_, open }
      break
    end
  end
  answers[#answers + 1] = answer
  key, at = key + 2 * ledgers, at + 3 + 2 * ledgers
end
return answers
