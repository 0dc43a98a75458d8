-- Finalises cap reservations. After ARGV[1], per cap: the reservation, and whether to 'count' it or give it 'back'.
local until_now = string.format('%.0f', now)
for at = 1, #KEYS, 2 do
  end_reservation(KEYS[at], KEYS[at + 1], ARGV[at + 1], ARGV[at + 2] == 'count' and until_now)
end
return 1
