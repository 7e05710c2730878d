#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- save_copies(epoch, room, id, size, value, ..[, messages]): stores spare copies. value is a packed message of `size`
-- bytes, or the name of a blob of -size bytes, or '' for the next `size` bytes of `messages`. Returns ok and a status
-- code for each job: a it has a copy now, or has ended; g the message is not small, and the copies in Redis would
-- exceed `room` bytes with it.
-- save_copies(epoch, 'batch', count, created, ids, messages): the same for a batch of small ones, as copies.lua has it.
local ARGV = ARGV
local SMALL_BYTES = 2048 -- such a copy takes about as much memory as its record and the name of a blob would
if ARGV[2] == 'batch' then
    copies.add_batch(ARGV[4], ARGV[5], ARGV[6])
    copies.split_batches(2)
    return {'ok', string.rep('a', ARGV[3])}
end

local ids, codes, values, sizes, is_added = {}, {}, {}, {}, {}
local count, redis_bytes, disk_bytes, room = 0, 0, 0, ARGV[2] - copies.sum('redis')
local messages, at = ARGV[#ARGV], 1
for i = 3, #ARGV - 2, 3 do
    ids[#ids + 1] = ARGV[i]
end
for n, has_copy in ipairs(copies.sizes(ids)) do
    local id, size, value = ids[n], ARGV[3 * n + 1], ARGV[3 * n + 2]
    local bytes, state = size + 0, call('HGET', 'job:' .. id, 'state')
    if value == '' then -- Lua hashes each byte of a new string, so none is made without need
        value = bytes == #messages and messages or not is_end(state) and string.sub(messages, at, at + bytes - 1)
        at = at + bytes
    end
    codes[n] = 'a'
    if has_copy and state == 'unconfirmed' and call('HGET', 'work:spares', id) ~= value then
        copies.remove({id}) -- of a submit that may have failed, and deleted the blobs that its message names
        has_copy = false
    end
    if has_copy or is_added[id] or is_end(state) then
        if bytes < 0 and call('HGET', 'work:spares', id) ~= value then -- a repeated call names the same blob
            call('ZADD', 'spent', (clock()), value)
        end
    elseif bytes > SMALL_BYTES and redis_bytes + bytes > room then
        codes[n] = 'g'
    else
        values[count + 1], values[count + 2], sizes[count + 1], sizes[count + 2] = id, value, size, id
        count, is_added[id] = count + 2, true
        if bytes < 0 then
            disk_bytes = disk_bytes - bytes
        else
            redis_bytes = redis_bytes + bytes
        end
    end
end
copies.add(values, sizes, redis_bytes, disk_bytes)
return {'ok', table.concat(codes)}
