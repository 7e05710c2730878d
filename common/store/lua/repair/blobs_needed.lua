#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- blobs_needed(epoch, grace, name, ..): returns ok and the names that are still needed: the inputs of jobs that are
-- live or can be retried, and results whose job (or parent) has a record and has not discarded them. In an epoch
-- younger than `grace` ms all are needed, because lost jobs may not be restored yet. `grace` 0 is for a client's
-- DELETE, which a possible rerun (unfetched.lua) does not prevent.
local answer = {'ok'}
local _, us = clock()
local is_young = us - ARGV[1] < ARGV[2] * 1000
for i = 3, #ARGV do
    local name = ARGV[i]
    local key = #name > 36 and 'job:' .. string.sub(name, 1, 36) -- the job whose result the blob is
    if is_young or call('EXISTS', 'blob:' .. name) == 1 or ARGV[2] ~= '0' and call('EXISTS', 'blob:rerun-' .. name) == 1 or
        key and call('EXISTS', key) == 1 and
        (call('HEXISTS', key, 'fetched') == 0 or call('HGET', key, 'files') == name) then
        answer[#answer + 1] = name
    end
end
return answer
