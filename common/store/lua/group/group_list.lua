#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- group_list{limit, position, last_id[, name]}: examines the newest groups after this score in `groups` and this id
-- (0 and '' at first). Listing does not extend a group's TTL. Returns ok{groups: up to `limit` that have not expired,
-- and have this name if one is given; has_more; position, last_id: of the last group examined}.
--
-- Names have no index.
local NAMES_STEP = 1000
local limit, score, last, name = tonumber(request.limit), request.position, request.last_id, request.name
local step = name and NAMES_STEP or limit
local rank = 0
if last ~= '' then
    rank = call('ZCOUNT', 'groups', '(' .. score, '+inf')
    for _, id in ipairs(call('ZRANGEBYSCORE', 'groups', score, score)) do
        rank = rank + (id >= last and 1 or 0)
    end
end
local entries = call('ZREVRANGE', 'groups', rank, rank + step - 1, 'WITHSCORES')
local answer = {'ok', groups = {}, has_more = #entries == 2 * step, position = score, last_id = last}
for i = 1, #entries, 2 do
    if #answer.groups == limit then
        answer.has_more = true
        break
    end
    local id = entries[i]
    local its_name = call('HGET', 'set:' .. id, 'name')
    answer.position, answer.last_id = entries[i + 1], id
    if not its_name then
        call('ZREM', 'groups', id)
    elseif not name or its_name == name then
        table.insert(answer.groups, groups.view(id))
    end
end
return answer
