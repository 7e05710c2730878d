#!lua flags=no-writes
-- SPDX-License-Identifier: Apache-2.0
-- uses: tiles
-- tile_states(epoch, id, from, to): ok, the record of a job, the states of its tiles, a letter each in the order
-- of their numbers (none of a job without tiles), and the ids of the tiles from number `from` up to `to`.
local LETTERS = {
    pending = 'p', ['in-progress'] = 'i', retrying = 'r', completed = 'c', failed = 'f', cancelled = 'x',
}
local id, from, to = ARGV[2], tonumber(ARGV[3]), tonumber(ARGV[4])
local r = call('HMGET', 'job:' .. id, 'state', 'total')
if not r[1] or r[1] == 'unconfirmed' then
    return 'gone'
end
local total = tonumber(r[2]) or 0
local g = call('HMGET', 'group:' .. id, 'round', 'next')
local letters, round, let_go = {}, g[1] or '0', tonumber(g[2]) or 0
local is_over = is_end(r[1])
for number = 1, total do
    letters[number] = r[1] == 'completed' and 'c' or is_over and 'x' or 'p'
end
if r[1] ~= 'completed' then
    for _, number in ipairs(call('HKEYS', 'sealed:' .. id)) do
        letters[number + 1] = 'c'
    end
    for number = 0, math.min(let_go, total) - 1 do
        if letters[number + 1] ~= 'c' then
            local state = call('HGET', 'job:' .. tiles().id_of(id, round, number), 'state')
            letters[number + 1] = LETTERS[state or ''] or letters[number + 1]
        end
    end
end
local answer = {'ok', call('HGETALL', 'job:' .. id), table.concat(letters)}
for number = from, math.min(to, total) - 1 do
    answer[#answer + 1] = tiles().id_of(id, round, number)
end
return answer
