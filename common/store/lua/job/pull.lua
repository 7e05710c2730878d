#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- pull{kind, top, idem}: returns ok{items, is_repeatable}: id and result of up to `top` completed jobs, newest first,
-- and moves them from done:KIND to work:pulled (pulled_jobs.lua). The same Idempotency-Key gets the same batch. Returns
-- later{wait_ms} just after a Redis restart, while other gateways may still be replaying their pulls.
local kind, idem = request.kind, request.idem
local batch_key, batch_ms
if idem ~= '' then
    batch_key, batch_ms = job_results.batch_key(kind, idem)
    local batch = call('GET', batch_key)
    if batch then
        return {'ok', items = {unpack(cmsgpack.unpack(batch), 2)}, is_repeatable = true}
    end
end
local settling_ms = call('PTTL', 'settling')
if settling_ms > 0 then
    return {'later', wait_ms = settling_ms}
end
local items, left = {}, math.min(tonumber(request.top), 1000)
local now = string.format('%d', (clock()))
while left > 0 do
    local ids = call('ZREVRANGE', 'done:' .. kind, 0, left - 1)
    if #ids == 0 then
        break
    end
    for _, id in ipairs(ids) do
        local value = call('HGET', 'job:' .. id, 'out') or call('GET', 'out:' .. id)
        if value then
            items[#items + 1], items[#items + 2] = id, value
            left = left - 1
            call('ZADD', 'work:pulled', now, id)
        end
    end
    call('ZREMRANGEBYRANK', 'done:' .. kind, -#ids, -1)
end
if idem ~= '' then
    call('SET', batch_key, cmsgpack.pack({'ok', unpack(items)}), 'PX', batch_ms)
end
return {'ok', items = items, is_repeatable = idem ~= ''}
