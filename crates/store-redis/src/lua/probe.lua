-- Health check: writes a value and reads it back. The value is the count of advances that find_work.lua describes.
local count = int((tonumber(call('GET', root .. 'probe')) or 0) + 1)
call('SET', root .. 'probe', count)
return { call('INCR', KEYS[1]), call('GET', root .. 'probe') == count and 1 or 0 }
