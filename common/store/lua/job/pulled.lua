#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- pulled(epoch, kind, top, idem, retention, id, result, ..): the replay of a pull, with its arguments and its answer.
-- Its mark also keeps a finish that is replayed later from offering the result again.
if ARGV[4] ~= '' then
    local batch = cmsgpack.pack({'ok', unpack(ARGV, 6)})
    local batch_key, batch_ms = job_results.batch_key(ARGV[2], ARGV[4])
    local other = call('SET', batch_key, batch, 'NX', 'GET', 'PX', batch_ms)
    if other and other ~= batch then
        return 'ok' -- the client has repeated its key, so this answer did not reach it
    end
end
for i = 6, #ARGV, 2 do
    local key = 'job:' .. ARGV[i]
    call('HSET', key, 'pulled', 1)
    if not call('HGET', key, 'state') then
        call('PEXPIRE', key, ARGV[5])
    end
    call('ZREM', 'done:' .. ARGV[2], ARGV[i])
    call('ZADD', 'work:pulled', (clock()), ARGV[i])
end
return 'ok'
