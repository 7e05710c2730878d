#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- callback_done{key, mark, wait_ms, called}: stores the outcome of a callback. called: JSON for clients.
-- wait_ms: until the next try, 0 for none. If the record has ended again since `mark`, that end stays queued.
local key = request.key
if groups.end_mark(key) == request.mark then
    call('HSET', key, 'called', request.called)
    if request.wait_ms == '0' then
        call('ZREM', 'callbacks', key)
    else
        call('ZADD', 'callbacks', clock() + request.wait_ms, key)
    end
end
return 'ok'
