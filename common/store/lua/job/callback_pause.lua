#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- callback_pause(epoch, receiver, pause_ms): no gateway is to call this receiver for pause_ms, as its Retry-After has
-- asked. A pause is never shortened, so 0 only asks. Answers later and the ms that are left, or ok.
local key, pause_ms = 'quota:callback-pause:' .. ARGV[2], tonumber(ARGV[3])
local left_ms = math.max(call('PTTL', key), 0)
if pause_ms > left_ms then
    call('SET', key, 1, 'PX', ARGV[3])
    left_ms = pause_ms
end
return left_ms > 0 and {'later', left_ms} or 'ok'
