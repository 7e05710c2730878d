#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- list(epoch, limit, chunk, filter, score, id): a page of find.lua; score and id are 0 and '' at first, filter is JSON.
-- Returns ok, 1 if there may be more (else 0), the next score and id, then id and record of each job.
local score, last = tonumber(ARGV[5]), ARGV[6]
local page = find(cjson.decode(ARGV[4]), tonumber(ARGV[2]), tonumber(ARGV[3]), last == '' and 1e13 or score, last)
local answer = {'ok', page.has_more and 1 or 0, string.format('%.0f', page.score), page.last}
for _, id in ipairs(page.ids) do
    answer[#answer + 1] = id
    answer[#answer + 1] = call('HGETALL', 'job:' .. id)
end
return answer
