#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- callback_pause{receiver, pause_ms}: stops all gateways from calling this receiver for pause_ms, as its
-- Retry-After asked. A pause is never shortened, so 0 only reads it. Returns later{wait_ms}, or ok.
local key, pause_ms = 'quota:callback-pause:' .. request.receiver, tonumber(request.pause_ms)
local left_ms = math.max(call('PTTL', key), 0)
if pause_ms > left_ms then
    call('SET', key, 1, 'PX', request.pause_ms)
    left_ms = pause_ms
end
return left_ms > 0 and {'later', wait_ms = left_ms} or 'ok'
