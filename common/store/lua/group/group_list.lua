#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: groups
-- set_list(epoch, limit, score, id): the newest groups behind the one with this score in `groups` and
-- this id (0 and empty: from the newest). Looks at `limit` of them: some may have expired. Answers ok,
-- whether there may be more (1 or 0), score and id of the last one that was looked at, then id and view
-- (set.lua) of each that is there. Nobody came for these groups: they are not kept longer for it.
local limit, score, last = tonumber(ARGV[2]), ARGV[3], ARGV[4]
local rank = 0
if last ~= '' then
    rank = call('ZCOUNT', 'groups', '(' .. score, '+inf')
    for _, id in ipairs(call('ZRANGEBYSCORE', 'groups', score, score)) do
        rank = rank + (id >= last and 1 or 0)
    end
end
local entries = call('ZREVRANGE', 'groups', rank, rank + limit - 1, 'WITHSCORES')
local answer = {'ok', #entries == 2 * limit and 1 or 0, score, last}
for i = 1, #entries, 2 do
    local id = entries[i]
    answer[3], answer[4] = entries[i + 1], id
    if call('EXISTS', 'set:' .. id) == 1 then
        answer[#answer + 1] = id
        answer[#answer + 1] = groups().view(id, {'ok'})
    else
        call('ZREM', 'groups', id)
    end
end
return answer
