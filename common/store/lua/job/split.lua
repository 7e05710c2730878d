#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- split(epoch, id, fence, claimed, born, retention, kept_max, total, layout, bytes, type, packed, form
-- [, number, fence, ..]): one visit to a parent of `total` tiles (tiles.lua). packed: its message, kept for a retry.
-- form: the tiles' packed message: an empty id, no created or member, and @MEMBER@ for the number in its params.
-- number, fence: results found as blobs. They count only in the first split; later only finish.lua counts results,
-- because a blob's writer may still delete it, and anyone could create one of that name.
-- The first split fixes the layout; a call with another layout does not replace `packed`.
-- Returns ok if the parent has ended. Returns ok, its record and the fences of its tiles if the caller keeps the claim,
-- and is to join the tiles in the output object. Otherwise: retrying, the ms until the next visit, and `other` if the layout
-- differs, in which case the republished message must not carry the caller's tile sizes.
--
-- A tile that is not running is republished if its message may be gone; a duplicate does no harm.
local LOST_MS = 600000
local id, retention, kept_max, total = ARGV[2], ARGV[6], ARGV[7], tonumber(ARGV[8])
local key, group = 'job:' .. id, 'group:' .. id
local job, refusal = transition.hold(id, ARGV[3], ARGV[4], ARGV[5])
if not job then
    return refusal
end
if job.state == 'completed' or job.state == 'failed' then
    return 'ok'
end
if job.state ~= 'in-progress' then
    return 'stale'
end
if call('HEXISTS', group, 'total') == 0 then
    local at, to = string.find(ARGV[13], '@MEMBER@', string.find(ARGV[13], ',"params":"', 1, true), true)
    call('HSET', group, 'total', total, 'round', 0, 'next', 0, 'type', ARGV[11], 'bytes', ARGV[10], 'front',
         string.sub(ARGV[13], 9, at - 1), 'back', string.sub(ARGV[13], to + 1))
    call('HSET', key, 'ties', 1, 'total', total, 'layout', ARGV[9])
    call('PERSIST', group)
    call('PERSIST', 'sealed:' .. id)
    for _, number in ipairs(call('HKEYS', 'sealed:' .. id)) do
        if not tiles.has_number(total, number) then
            call('HDEL', 'sealed:' .. id, number)
        end
    end
    for i = 14, #ARGV, 2 do
        if tiles.has_number(total, ARGV[i]) then
            tiles.seal(id, ARGV[i], ARGV[i + 1])
        end
    end
end
if tiles.needs_upload(id) then -- errors and losses stay: they are those of the upload
    call('HSET', key, 'done', call('HLEN', 'sealed:' .. id), 'verified', call('HGET', group, 'verified') or '')
    return {'ok', call('HGETALL', key), job_results.tile_fences(id)}
end
local is_same = call('HGET', key, 'layout') == ARGV[9]
if is_same then
    call('SET', 'in:' .. id, ARGV[12])
end
call('HSET', group, 'window', tiles.window())
call('HSET', key, 'input', call('EXISTS', 'in:' .. id), 'errors', 0, 'losses', 0, 'away', 0)
call('HDEL', key, 'owner', 'lease')
tiles.release(id)
local round, is_new, now = call('HGET', group, 'round'), false, clock()

-- A message may be lost with its queue if it is old, or may have been acked after an end that the last epoch lost.
local function may_be_gone(tile)
    local m = call('HMGET', 'job:' .. tile, 'created', 'resent')
    local sent = math.max(tonumber(m[1]) or 0, tonumber(m[2]) or 0)
    return sent < math.max(now - LOST_MS, math.floor(ARGV[1] / 1000)) and call('EXISTS', 'ob:' .. tile) == 0
end

for _, number in ipairs(call('SMEMBERS', 'open:' .. id)) do
    local tile = tiles.id_of(id, round, number)
    local m = call('HMGET', 'job:' .. tile, 'state', 'fence', 'code', 'detail', 'verified', 'lease')
    if not m[1] or m[1] == 'cancelled' or m[1] == 'pending' and may_be_gone(tile) then
        tiles.make(id, number)
        is_new = true
    elseif m[1] == 'in-progress' and (tonumber(m[6]) or 0) < now and may_be_gone(tile) then
        call('HSET', 'job:' .. tile, 'resent', now) -- the claim stays: its owner may only be late
        tiles.send(id, number, now)
        is_new = true
    elseif m[1] == 'completed' then
        if tiles.seal(id, number, m[2]) == 1 and m[5] then
            tiles.merge_check(id, m[5])
        end
    elseif m[1] == 'failed' then
        tiles.fail(id, number, m[3], m[4], retention, kept_max)
        return 'ok'
    end
end
if is_new then
    publish('millrace:outbox', '')
end
if tiles.update_progress(id, retention) then
    return 'ok'
end
return {'retrying', call('SCARD', 'open:' .. id) > 0 and 32000 or 1000, not is_same and 'other' or nil}
