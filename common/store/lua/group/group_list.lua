#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- group_list(epoch, limit, score, id[, name]): examines the newest groups after this score in `groups` and id (0 and ''
-- at first). Returns ok, 1 if there may be more (else 0), score and id of the last group examined, then id and
-- groups.view of up to `limit` groups that have not expired, and have this name if one is given. Listing does not
-- extend a group's TTL.
--
-- Names have no index, so the groups of older releases are found too.
local NAMES_STEP = 1000
local limit, score, last, name = tonumber(ARGV[2]), ARGV[3], ARGV[4], ARGV[5]
local step = name and NAMES_STEP or limit
local rank = 0
if last ~= '' then
    rank = call('ZCOUNT', 'groups', '(' .. score, '+inf')
    for _, id in ipairs(call('ZRANGEBYSCORE', 'groups', score, score)) do
        rank = rank + (id >= last and 1 or 0)
    end
end
local entries = call('ZREVRANGE', 'groups', rank, rank + step - 1, 'WITHSCORES')
local answer = {'ok', #entries == 2 * step and 1 or 0, score, last}
for i = 1, #entries, 2 do
    if #answer == 4 + 2 * limit then
        answer[2] = 1
        break
    end
    local id = entries[i]
    local its_name = call('HGET', 'set:' .. id, 'name')
    answer[3], answer[4] = entries[i + 1], id
    if not its_name then
        call('ZREM', 'groups', id)
    elseif not name or its_name == name then
        answer[#answer + 1] = id
        answer[#answer + 1] = groups.view(id, {'ok'})
    end
end
return answer
