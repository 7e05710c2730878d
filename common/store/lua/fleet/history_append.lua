#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- history_note(epoch[, want]): writes down how the fleet is, unless somebody has done it in this interval. All gateways
-- call it, and the first one after the end of an interval does it. Answers ok, how long it is to the next end (ms), and
-- the text of now, if want is 1 or it was written down, else an empty one.
--
-- history:STEP is a stream, STEP in seconds. An entry's id is the end of its interval (ms), its text
-- `workers slots busy`, then of each kind `;KIND pending in-progress retrying accepted completed failed`: the last
-- three since the counters began, so that a missing entry costs no job. pending: without those that may not start yet.
local SERIES = {{10, 400}, {60, 1500}} -- seconds of an interval, intervals that are kept: an hour and a day
local now = clock()

-- When the interval that is over ended, if it has no entry yet. One of the future is of a clock that was set back.
local function due(key, step)
    local moment = math.floor(now / step) * step
    local top = call('XREVRANGE', key, '+', '-', 'COUNT', 1)[1]
    local last = top and tonumber(string.match(top[1], '^%d+')) or 0
    if last > now then
        call('DEL', key)
    end
    return (last < moment or last > now) and string.format('%.0f-0', moment)
end

local function workers()
    local count, slots, busy = 0, 0, 0
    for _, name in ipairs(call('ZRANGEBYSCORE', 'workers', now - 5000, '+inf')) do
        local is_json, worker = pcall(cjson.decode, call('GET', 'worker:' .. name) or '')
        if is_json and type(worker) == 'table' then
            count = count + 1
            slots = slots + (tonumber(worker.slots) or 0)
            busy = busy + (tonumber(worker.busy) or 0)
        end
    end
    return string.format('%.0f %.0f %.0f', count, slots, busy)
end

-- A failed job that runs again is no longer counted as failed: but it did fail.
local function kind_text(kind)
    local index = 'ix:' .. kind
    local c = call('HMGET', 'count', 'accepted:' .. kind, 'completed:' .. kind, 'failed:' .. kind)
    local again = tonumber(call('HGET', 'hist', 'again:' .. kind .. '|count')) or 0
    return string.format(';%s %.0f %.0f %.0f %.0f %.0f %.0f', kind, call('ZCOUNT', index, 0, now + SOON_MS),
                         call('ZCOUNT', index, RUNNING, '(' .. WAITING), call('ZCOUNT', index, WAITING, '+inf'),
                         tonumber(c[1]) or 0, tonumber(c[2]) or 0, (tonumber(c[3]) or 0) + again)
end

local function fleet()
    local text = workers()
    for _, field in ipairs(call('HKEYS', 'count')) do
        local kind = string.match(field, '^accepted:(.*)$')
        text = text .. (kind and kind_text(kind) or '')
    end
    return text
end

local text = ARGV[2] == '1' and fleet()
for _, series in ipairs(SERIES) do
    local key, step = 'history:' .. series[1], series[1] * 1000
    local id = due(key, step)
    if id then
        text = text or fleet()
        call('XADD', key, 'MAXLEN', '~', series[2], id, 'fleet', text)
    end
end
return {'ok', SERIES[1][1] * 1000 - now % (SERIES[1][1] * 1000), text or ''}
