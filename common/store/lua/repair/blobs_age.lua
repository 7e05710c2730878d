#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- blobs_age{grace}: returns ok{data}, as text: for how many ms a blob must have been unused before a sweep may
-- trust blobs_needed. For `grace` ms after a gap, its jobs may be known only to the broker. A submit renews the age of
-- its blobs, so those that were last used long before the gap may go meanwhile. Otherwise a fleet that is restarted
-- more often than that would never delete any.
--
--   work:gaps:blobs   zset of the starts of work:gaps by their ends, because `grace` may be longer than those are kept
local GAPS, KEPT_MS = 'work:gaps:blobs', '34560000000' -- 400 days, more than any grace
local now, grace, began = (clock()), tonumber(request.grace), math.floor(this_call.epoch / 1000)
if now - began >= grace then
    return {'ok', data = '0'}
end
local is_first = call('EXISTS', GAPS) == 0
for _, gap in ipairs(cjson.decode(call('GET', 'work:gaps') or '[]')) do
    call('ZADD', GAPS, 'GT', gap[2], string.format('%d', gap[1]))
end
if is_first or call('ZCOUNT', GAPS, began, began) == 0 then -- this data set may have replaced one that was lost
    call('ZADD', GAPS, began, '0')
end
call('ZREMRANGEBYSCORE', GAPS, '-inf', now - grace)
call('PEXPIRE', GAPS, KEPT_MS)

local from = now
for _, start in ipairs(call('ZRANGE', GAPS, 0, -1)) do
    from = math.min(from, start - grace) -- a job may also name a result of this age
end
return {'ok', data = string.format('%d', now - math.max(0, from))}
