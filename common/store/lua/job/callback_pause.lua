#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- callback_pause(epoch, receiver, pause_ms): stops all gateways from calling this receiver for pause_ms, as its
-- Retry-After asked. A pause is never shortened, so 0 only reads it. Returns later and the remaining ms, or ok.
local key, pause_ms = 'quota:callback-pause:' .. ARGV[2], tonumber(ARGV[3])
local left_ms = math.max(call('PTTL', key), 0)
if pause_ms > left_ms then
    call('SET', key, 1, 'PX', ARGV[3])
    left_ms = pause_ms
end
return left_ms > 0 and {'later', left_ms} or 'ok'
