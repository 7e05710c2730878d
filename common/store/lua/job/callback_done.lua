#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- callback_done(epoch, key, mark, wait_ms, called): stores the outcome of a callback. called: JSON for clients.
-- wait_ms: until the next try, 0 for none. If the record has ended again since `mark`, that end stays queued.
local key = ARGV[2]
if groups.end_mark(key) == ARGV[3] then
    call('HSET', key, 'called', ARGV[5])
    if ARGV[4] == '0' then
        call('ZREM', 'callbacks', key)
    else
        call('ZADD', 'callbacks', clock() + ARGV[4], key)
    end
end
return 'ok'
