#!lua
-- SPDX-License-Identifier: Apache-2.0
-- output_append{id, fence, attempt, offset, bytes, max, all_max}: appends what the attempt has printed from its
-- byte `offset` on. Known bytes are skipped, so a call can be repeated. Keeps the job's last `max` bytes. Returns full
-- if the output of all jobs would exceed all_max.
--
--   said:ID     stream of pieces. An entry's id is the position after the piece, counted over all attempts.
--               Fields: attempt, fence, end (the same position within the attempt), bytes
--   said        zset of these jobs, by when output_archive.lua checks them next
--   said:bytes  hash ID -> bytes; `all`: their sum; `kept`: bytes in archives
local PIECE, PIECES_MAX = 16384, 2000
local id, fence, attempt, bytes = request.id, request.fence, request.attempt, request.bytes
local from, max = tonumber(request.offset), tonumber(request.max)
local key = 'said:' .. id

local function text(number)
    return string.format('%.0f', number)
end

local last_fence, state, archived = unpack(call('HMGET', 'job:' .. id, 'fence', 'state', 'said'))
if not state or (tonumber(last_fence) or 0) < tonumber(fence) then
    return 'gone' -- Redis has lost the claim; the next renewal restores it
end
if last_fence ~= fence or archived and is_end(state) then
    return 'stale'
end
local last = call('XREVRANGE', key, '+', '-', 'COUNT', 1)[1]
local total, known = 0, 0
if last then
    total = tonumber(string.match(last[1], '%d+'))
    known = last[2][4] == fence and tonumber(last[2][6]) or 0
elseif archived then -- a client has retried the job: positions continue after the archived output
    total = tonumber(string.match(archived, '%d+$'))
end
if from < known then
    bytes = string.sub(bytes, known - from + 1)
    from = known
end
if bytes == '' then
    return 'ok'
end
total = total + from - known -- a gap counts, too
local stored = tonumber(call('HGET', 'said:bytes', id)) or 0
local more = math.min(stored + #bytes, max) - stored
if more > 0 and (tonumber(call('HGET', 'said:bytes', 'all')) or 0) + more > tonumber(request.all_max) then
    return 'full'
end
for at = 1, #bytes, PIECE do
    local piece = string.sub(bytes, at, at + PIECE - 1)
    total, from = total + #piece, from + #piece
    local oldest = total - max
    if call('XLEN', key) >= PIECES_MAX then -- many tiny pieces
        local first = call('XRANGE', key, '-', '+', 'COUNT', 1)[1][1]
        oldest = math.max(oldest, string.match(first, '%d+') + 1)
    end
    call('XADD', key, 'MINID', '=', text(math.max(0, oldest)), text(total) .. '-0', 'attempt', attempt, 'fence', fence,
         'end', text(from), 'bytes', piece)
end
call('HSET', 'said:bytes', id, stored + more)
call('HINCRBY', 'said:bytes', 'all', more)
if not last then
    call('ZADD', 'said', (clock()), id)
end
return 'ok'
