#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: groups
-- callback_done(epoch, key, mark, wait_ms, called): what came of telling this end of a record. called: JSON, for those who
-- look at the record. wait_ms: until it is to be told again; 0: no more. If the record has ended once more by now, that
-- end is still to be told.
local key = ARGV[2]
if groups().end_mark(key) == ARGV[3] then
    call('HSET', key, 'called', ARGV[5])
    if ARGV[4] == '0' then
        call('ZREM', 'callbacks', key)
    else
        call('ZADD', 'callbacks', clock() + ARGV[4], key)
    end
end
return 'ok'
