#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- callback_take{count}: reserves up to `count` due callbacks for HELD_MS, after which another gateway may take
-- them. Returns ok{items}: for each its key (job:ID or set:ID) and a text: MARK TRY FIRST_TRY_TIME.
local HELD_MS = 60000
local now = (clock())
local items = {}
for _, key in ipairs(call('ZRANGEBYSCORE', 'callbacks', '-inf', now, 'LIMIT', 0, request.count)) do
    local mark, may_end = groups.end_mark(key)
    if mark then
        if call('HGET', key, 'callback-mark') ~= mark then
            call('HSET', key, 'callback-mark', mark, 'callback-since', now, 'callback-tries', 0)
        end
        items[#items + 1] = key
        items[#items + 1] = mark .. ' ' .. call('HINCRBY', key, 'callback-tries', 1) .. ' ' ..
            call('HGET', key, 'callback-since')
    end
    if mark or may_end then
        call('ZADD', 'callbacks', now + HELD_MS, key)
    else -- the record has expired, or is live again
        call('ZREM', 'callbacks', key)
    end
end
return {'ok', items = items}
