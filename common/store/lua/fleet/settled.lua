#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- settled(epoch, name): a gateway's heartbeat. Returns later during the first seconds of an epoch, while a gateway or
-- worker of the previous epoch has sent no heartbeat in this one: it may still have to replay its ring. Otherwise ok.
local KEPT_MS = 3600000
local now = clock()
rewind(now) -- a gateway that waits here does not call overdue.lua
call('ZADD', 'work:gateways', now, ARGV[2])
call('PEXPIRE', 'work:gateways', KEPT_MS)
if call('EXISTS', 'settling') == 0 then
    call('ZREMRANGEBYSCORE', 'work:gateways', '-inf', now - BEAT_MS)
    return 'ok'
end
local gap = table.remove(cjson.decode(call('GET', 'work:gaps') or '[[0]]'))
local from, to = gap[1] - BEAT_MS, math.floor(ARGV[1] / 1000) - 1
return call('ZCOUNT', 'workers', from, to) + call('ZCOUNT', 'work:gateways', from, to) > 0 and 'later' or 'ok'
