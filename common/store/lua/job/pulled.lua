#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- pulled{kind, idem, retention, answer}: the replay of a pull. answer: MessagePack of its items, each an id and a result.
-- Its mark also keeps a finish that is replayed later from offering the result again.
local items = {}
for _, item in ipairs(cmsgpack.unpack(request.answer).items) do
    items[#items + 1], items[#items + 2] = unpack(item)
end
if request.idem ~= '' then
    local batch = cmsgpack.pack({'ok', unpack(items)})
    local batch_key, batch_ms = job_results.batch_key(request.kind, request.idem)
    local other = call('SET', batch_key, batch, 'NX', 'GET', 'PX', batch_ms)
    if other and other ~= batch then
        return 'ok' -- the client has repeated its key, so this answer did not reach it
    end
end
for i = 1, #items, 2 do
    local key = 'job:' .. items[i]
    call('HSET', key, 'pulled', 1)
    if not call('HGET', key, 'state') then
        call('PEXPIRE', key, request.retention)
    end
    call('ZREM', 'done:' .. request.kind, items[i])
    call('ZADD', 'work:pulled', (clock()), items[i])
end
return 'ok'
