#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: groups
-- group_list(epoch, limit, score, id): examines the `limit` newest groups after this score in `groups` and id (0 and ''
-- at first). Returns ok, 1 if there may be more (else 0), score and id of the last group examined, then id and
-- groups().view of each that has not expired. Listing does not extend a group's TTL.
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
