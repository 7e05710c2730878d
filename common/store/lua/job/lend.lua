#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- lend(epoch, id, sender): reads a result that is to be the input of a new job. Answers as get.lua, but without the
-- fences of tiles; gone if `sender` is not '' and the job is another's. A blob is kept until the new job has a record,
-- which needs it from then on: a fetched result could otherwise be dropped in between.
local SUBMIT_MS = 10000
local key = 'job:' .. ARGV[2]
local r = call('HMGET', key, 'state', 'sender', 'fetched', 'blob', 'out')
if not r[1] or r[1] == 'unconfirmed' or ARGV[3] ~= '' and r[2] ~= ARGV[3] then
    return 'gone'
end
local has_result = r[1] == 'completed' and not r[3]
if has_result and r[4] then
    needs.set('submit', r[4], clock() + SUBMIT_MS)
end
return {'ok', call('HGETALL', key), has_result and (r[5] or call('GET', 'out:' .. ARGV[2]))}
