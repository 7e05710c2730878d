#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: groups
-- callback_take(epoch, count): up to count records (job:ID or set:ID) whose end a URL is to be told of now, for this
-- gateway to do so. Answers ok, then of each its key, and as one text with blanks between: which end it is, the number of
-- this try, and when the first one was. Should the gateway die, another one gets them again after HELD_MS.
local HELD_MS = 60000
local now = (clock())
local answer = {'ok'}
for _, key in ipairs(call('ZRANGEBYSCORE', 'callbacks', '-inf', now, 'LIMIT', 0, ARGV[2])) do
    local mark, may_end = groups().end_mark(key)
    if mark then
        if call('HGET', key, 'callback-mark') ~= mark then
            call('HSET', key, 'callback-mark', mark, 'callback-since', now, 'callback-tries', 0)
        end
        answer[#answer + 1] = key
        answer[#answer + 1] = mark .. ' ' .. call('HINCRBY', key, 'callback-tries', 1) .. ' ' ..
            call('HGET', key, 'callback-since')
    end
    if mark or may_end then
        call('ZADD', 'callbacks', now + HELD_MS, key)
    else -- it has expired, or lives again
        call('ZREM', 'callbacks', key)
    end
end
return answer
