#!lua flags=no-writes
-- SPDX-License-Identifier: Apache-2.0
-- tile_states{id, from, to}: returns ok{record; data: a status code for each of the job's tiles, in order; names: the
-- ids of the tiles numbered `from` to `to` - 1}, or gone.
local CODES = {
    pending = 'p', ['in-progress'] = 'i', retrying = 'r', completed = 'c', failed = 'f', cancelled = 'x',
}
local id, from, to = request.id, tonumber(request.from), tonumber(request.to)
local state, total = unpack(call('HMGET', 'job:' .. id, 'state', 'total'))
if not state or state == 'unconfirmed' then
    return 'gone'
end
total = tonumber(total) or 0
local round, released = unpack(call('HMGET', 'group:' .. id, 'round', 'next'))
round, released = round or '0', tonumber(released) or 0
local codes, names, has_ended = {}, {}, is_end(state)
for number = 1, total do
    codes[number] = state == 'completed' and 'c' or has_ended and 'x' or 'p'
end
if state ~= 'completed' then
    for _, number in ipairs(call('HKEYS', 'sealed:' .. id)) do
        codes[number + 1] = 'c'
    end
    for number = 0, math.min(released, total) - 1 do
        if codes[number + 1] ~= 'c' then
            local its_state = call('HGET', 'job:' .. tiles.id_of(id, round, number), 'state')
            codes[number + 1] = CODES[its_state or ''] or codes[number + 1]
        end
    end
end
for number = from, math.min(to, total) - 1 do
    names[#names + 1] = tiles.id_of(id, round, number)
end
return {'ok', record = call('HGETALL', 'job:' .. id), data = table.concat(codes), names = names}
