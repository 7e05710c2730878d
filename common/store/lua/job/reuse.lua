#!lua
-- SPDX-License-Identifier: Apache-2.0
-- reuse(epoch, key, etag): returns ok and the Idempotency-Key for a job that may reuse an earlier one: KEY.N with the first N
-- that is unused, or whose job is live or has its result. So a job that failed, was cancelled or lost its result is
-- computed again, and two concurrent requests make one job. A fetched result could be dropped before the new client
-- reads it, so it is not reused. Nor is a job whose output object no longer has the ETag that it wrote; `etag` is the
-- object's present one.
for n = 0, 1e6 do
    local key = ARGV[2] .. '.' .. n
    local id = call('GET', 'idem:' .. key)
    local r = id and call('HMGET', 'job:' .. id, 'state', 'fetched', 'spare', 'written')
    local is_overwritten = r and r[4] and cjson.decode(r[4]).etag ~= ARGV[3]
    if not r or not r[1] or r[1] ~= 'failed' and r[1] ~= 'cancelled' and not r[2] and not r[3] and not is_overwritten then
        return {'ok', key}
    end
end
