#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- renew_all(epoch, lease_ms, row, ..): renew.lua for many jobs whose owner still has their deliveries. A row is one of
--   job:ID, fence, cpu, '*', peak, progress, marked, mark   cpu, marked: 0 if there is none
--   job:ID, fence, cpu, group                               no tile, and nothing else has changed; group may be ''
-- Returns ok and a status code for each job: a if it was renewed; g if nothing was written, and renew.lua must decide.
-- It changes no state, so it is never replayed.
local argv, now = ARGV, clock()
local lease, is_cancelled = string.format('%d', now + argv[2]), {[''] = false}

local function is_abandoned(key, group, parent)
    if is_cancelled[group] == nil then
        is_cancelled[group] = members.is_cancelled(group)
    end
    return (parent or is_cancelled[group]) and tiles.is_abandoned(string.sub(key, 5))
end

local function renew_unchanged(key, fence, cpu, group)
    local r = call('HMGET', key, 'state', 'fence')
    if r[1] ~= 'in-progress' or r[2] ~= fence or is_abandoned(key, group) then
        return 'g'
    elseif cpu == '0' then
        call('HSET', key, 'lease', lease)
    else
        call('HSET', key, 'lease', lease, 'cpu', cpu)
    end
    return 'a'
end

local function renew(key, fence, cpu, _, peak, progress, marked, mark)
    local r = call('HMGET', key, 'state', 'fence', 'group', 'parent', 'total')
    if r[1] ~= 'in-progress' or r[2] ~= fence or r[5] or is_abandoned(key, r[3] or '', r[4]) then
        return 'g'
    elseif cpu == '0' and peak == '0' and marked == '0' then
        call('HSET', key, 'lease', lease, 'away', '0', 'progress', progress)
    else
        call('HSET', key, 'lease', lease, 'away', '0', 'progress', progress, 'cpu', cpu, 'peak', peak)
    end
    if marked ~= '0' and call('HGET', key, 'marked') ~= marked then
        call('HSET', key, 'marked', marked, 'mark', mark, 'marker', fence, 'marked_at', now)
        call('HDEL', key, 'handed-back')
    end
    return 'a'
end

local codes, i = {}, 3
while argv[i] do
    if argv[i + 3] == '*' then
        codes[#codes + 1], i = renew(unpack(argv, i, i + 7)), i + 8
    else
        codes[#codes + 1], i = renew_unchanged(argv[i], argv[i + 1], argv[i + 2], argv[i + 3]), i + 4
    end
end
return {'ok', table.concat(codes)}
