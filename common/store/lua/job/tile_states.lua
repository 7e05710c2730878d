#!lua flags=no-writes
-- SPDX-License-Identifier: Apache-2.0
-- tile_states(epoch, id, from, to): returns ok, the job's record, a status code for each of its tiles in order, and the
-- ids of the tiles numbered `from` to `to` - 1.
local CODES = {
    pending = 'p', ['in-progress'] = 'i', retrying = 'r', completed = 'c', failed = 'f', cancelled = 'x',
}
local id, from, to = ARGV[2], tonumber(ARGV[3]), tonumber(ARGV[4])
local r = call('HMGET', 'job:' .. id, 'state', 'total')
if not r[1] or r[1] == 'unconfirmed' then
    return 'gone'
end
local total = tonumber(r[2]) or 0
local g = call('HMGET', 'group:' .. id, 'round', 'next')
local codes, round, released = {}, g[1] or '0', tonumber(g[2]) or 0
local has_ended = is_end(r[1])
for number = 1, total do
    codes[number] = r[1] == 'completed' and 'c' or has_ended and 'x' or 'p'
end
if r[1] ~= 'completed' then
    for _, number in ipairs(call('HKEYS', 'sealed:' .. id)) do
        codes[number + 1] = 'c'
    end
    for number = 0, math.min(released, total) - 1 do
        if codes[number + 1] ~= 'c' then
            local state = call('HGET', 'job:' .. tiles.id_of(id, round, number), 'state')
            codes[number + 1] = CODES[state or ''] or codes[number + 1]
        end
    end
end
local answer = {'ok', call('HGETALL', 'job:' .. id), table.concat(codes)}
for number = from, math.min(to, total) - 1 do
    answer[#answer + 1] = tiles.id_of(id, round, number)
end
return answer
