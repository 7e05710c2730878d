#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: find
-- list(epoch, limit, chunk, filter, score, id): jobs, the newest first, behind the one with this score in the index
-- `jobs` and this id (0 and empty: from the newest). filter: JSON, as find.lua has it. Looks at about chunk jobs at most:
-- it may find fewer than there are. Answers ok, whether there may be more (1 or 0), score and id of the last job that was
-- looked at, then id and record of each that was found.
local score, last = tonumber(ARGV[5]), ARGV[6]
local page = find(cjson.decode(ARGV[4]), tonumber(ARGV[2]), tonumber(ARGV[3]), last == '' and 1e13 or score, last)
local answer = {'ok', page.has_more and 1 or 0, string.format('%.0f', page.score), page.last}
for _, id in ipairs(page.ids) do
    answer[#answer + 1] = id
    answer[#answer + 1] = call('HGETALL', 'job:' .. id)
end
return answer
