#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- history_append{wants_text}: records the fleet's state once per interval; all gateways call it, and the first one
-- writes. Returns ok{wait_ms: until the interval ends; data: the current text if it was written or is wanted, else ''}.
--
-- history:STEP is a stream, STEP in seconds. An entry's id is the end of its interval. Its text is `workers slots
-- busy`, then for each kind `;KIND pending in-progress retrying accepted completed failed`. The last three are running
-- totals, so a missing entry loses no job. `pending` excludes jobs that may not start yet.
--
-- history:hist:STEP is such a stream with copies of `hist`, for history_times.lua. `at` is the time of the copy.
local SERIES = {{10, 400}, {60, 1500}} -- seconds per interval, intervals kept: an hour and a day
local COPIES = {{60, 62}, {600, 146}} -- the same for the copies
local now = clock()

-- Returns the id for the last finished interval if it has no entry. An entry in the future means that the clock was set
-- back, and clears the stream.
local function due(key, step)
    local moment = math.floor(now / step) * step
    local top = call('XREVRANGE', key, '+', '-', 'COUNT', 1)[1]
    local last = top and tonumber(string.match(top[1], '^%d+')) or 0
    if last > now then
        call('DEL', key)
    end
    return (last < moment or last > now) and string.format('%.0f-0', moment)
end

-- A retry removes a job from the counter `failed`, so retries are added back.
local function kind_text(kind)
    local function live(from, to)
        local count = 0
        for _, queue in ipairs(work_queues.all(kind)) do
            count = count + call('ZCOUNT', 'ix:' .. queue, from, to)
        end
        return count
    end
    local c = call('HMGET', 'count', 'accepted:' .. kind, 'completed:' .. kind, 'failed:' .. kind)
    local again = tonumber(call('HGET', 'hist', 'again:' .. kind .. '|count')) or 0
    return string.format(';%s %.0f %.0f %.0f %.0f %.0f %.0f', kind, live(0, now + SOON_MS),
                         live(RUNNING, '(' .. WAITING), live(WAITING, '+inf'),
                         tonumber(c[1]) or 0, tonumber(c[2]) or 0, (tonumber(c[3]) or 0) + again)
end

local function fleet()
    local text = string.format('%.0f %.0f %.0f', census.totals())
    for _, field in ipairs(call('HKEYS', 'count')) do
        local kind = string.match(field, '^accepted:(.*)$')
        text = text .. (kind and kind_text(kind) or '')
    end
    return text
end

local text = request.wants_text and fleet()
for _, series in ipairs(SERIES) do
    local key, step = 'history:' .. series[1], series[1] * 1000
    local id = due(key, step)
    if id then
        text = text or fleet()
        call('XADD', key, 'MAXLEN', '~', series[2], id, 'fleet', text)
    end
end
for _, series in ipairs(COPIES) do
    local key = 'history:hist:' .. series[1]
    local id = due(key, series[1] * 1000)
    if id then
        call('XADD', key, 'MAXLEN', series[2], id, 'at', now, unpack(call('HGETALL', 'hist')))
    end
end
return {'ok', wait_ms = SERIES[1][1] * 1000 - now % (SERIES[1][1] * 1000), data = text or ''}
