#!lua
-- SPDX-License-Identifier: Apache-2.0
-- reuse(epoch, key): ok and the Idempotency-Key under which a job is to be made that may be an earlier one: KEY.N with
-- the first N whose job is live or has its result, or that no job has. So a job that failed, was cancelled or gave its
-- result away is computed once more, and two such requests at one time make one job. A result that is marked as
-- fetched could go before the new client has it, so it is not reused either.
for n = 0, 1e6 do
    local key = ARGV[2] .. '.' .. n
    local id = call('GET', 'idem:' .. key)
    local r = id and call('HMGET', 'job:' .. id, 'state', 'fetched', 'spare')
    if not r or not r[1] or r[1] ~= 'failed' and r[1] ~= 'cancelled' and not r[2] and not r[3] then
        return {'ok', key}
    end
end
