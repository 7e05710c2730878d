#!lua
-- SPDX-License-Identifier: Apache-2.0
-- reuse{key, etag}: returns ok{data}, the Idempotency-Key for a job that may reuse an earlier one: KEY.N with the first
-- N that is unused, or whose job is live or has its result. So a job that failed, was cancelled or lost its result is
-- computed again, and two concurrent requests make one job. A fetched result could be dropped before the new client
-- reads it, so it is not reused. Nor is a job whose output object no longer has the ETag that it wrote; `etag` is the
-- object's present one.
for n = 0, 1e6 do
    local key = request.key .. '.' .. n
    local id = call('GET', 'idem:' .. key)
    local state, removed_at, marked_at, written =
        unpack(id and call('HMGET', 'job:' .. id, 'state', 'fetched', 'spare', 'written') or {})
    local is_lost = removed_at or marked_at or written and cjson.decode(written).etag ~= request.etag
    if not state or state ~= 'failed' and state ~= 'cancelled' and not is_lost then
        return {'ok', data = key}
    end
end
