#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- beat{name, json, samples, slots, profile, busy}: a worker's heartbeat. samples: JSON [[name, bucket, n], ..].
-- slots: JSON, its running jobs.
-- common/histogram.h has the names and buckets of samples. Several samples of one bucket add up.
-- profile, busy: for census.lua.
-- Returns ok{workers, is_drained, now_ms, data}: data has the paused kinds, with spaces between them.
local now = string.format('%d', (clock()))
local name, profile, busy = request.name, request.profile, request.busy
call('SET', 'worker:' .. name, request.json, 'PX', BEAT_MS)
call('SET', 'slots:' .. name, request.slots, 'PX', BEAT_MS)
if now - (call('ZSCORE', 'workers', name) or now) > BEAT_MS then
    call('SET', 'work:returned', now, 'PX', '60000')
end
call('ZADD', 'workers', now, name)
if call('HGET', 'work:census:entries', name) == busy .. profile then
    call('ZADD', 'work:census:seen', now, name)
else
    census.note(name, now, profile, busy)
end
if call('EXISTS', 'settling') == 0 then -- settled.lua waits for the workers of the previous epoch
    call('ZREMRANGEBYSCORE', 'workers', '-inf', string.format('%d', now - BEAT_MS))
end

local function own_queue(kind)
    return queue_of(kind, kind == 'run' and cjson.decode(profile).pool)
end

-- Tracks the run time of about the last PACE_MAX jobs of a queue, for why.lua: both sums are halved at that count.
local PACE_MAX = 200
local function update_pace(queue, bucket, n)
    call('HINCRBYFLOAT', 'pace', queue .. (bucket == 'sum' and '|seconds' or '|jobs'), n)
    if bucket == 'sum' and tonumber(call('HGET', 'pace', queue .. '|jobs') or 0) > PACE_MAX then
        for _, field in ipairs({'|jobs', '|seconds'}) do
            call('HSET', 'pace', queue .. field, call('HGET', 'pace', queue .. field) / 2)
        end
    end
end

for _, s in ipairs(request.samples ~= '' and cjson.decode(request.samples) or {}) do
    if s[2] == 'shared' then -- [kind, 'shared', seconds]: the part of the next samples that used no slot of its own
        call('HINCRBYFLOAT', 'pace', s[1] .. '|seconds', -s[3])
    else
        call('HINCRBYFLOAT', 'hist', s[1] .. '|' .. s[2], s[3])
    end
    local kind = string.match(s[1], '^run:(.*)$')
    if kind then
        update_pace(own_queue(kind), s[2], s[3])
    end
end
return {'ok', workers = call('ZCARD', 'workers'), data = table.concat(call('HKEYS', 'paused'), ' '),
        is_drained = call('EXISTS', 'work:drain:' .. name) == 1, now_ms = tonumber(now)}
