#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- blobs_needed{grace, names}: returns ok{names}, those that are still needed: the inputs of jobs that are live or can
-- be retried, and results whose job (or parent) has a record and has not discarded them. In an epoch younger than
-- `grace` ms all are needed, because lost jobs may not be restored yet. `grace` 0 is for a client's DELETE, which a
-- possible rerun (unfetched.lua) does not prevent.
local needed, grace = {}, tonumber(request.grace)
local _, us = clock()
local is_young = us - this_call.epoch < grace * 1000
for _, name in ipairs(request.names) do
    local key = #name > 36 and 'job:' .. string.sub(name, 1, 36) -- the job whose result the blob is
    if is_young or call('EXISTS', 'blob:' .. name) == 1 or grace ~= 0 and call('EXISTS', 'blob:rerun-' .. name) == 1 or
        key and call('EXISTS', key) == 1 and
        (call('HEXISTS', key, 'fetched') == 0 or call('HGET', key, 'files') == name) then
        needed[#needed + 1] = name
    end
end
return {'ok', names = needed}
