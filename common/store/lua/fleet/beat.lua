#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- beat(epoch, name, json, samples, slots, bundles, profile, busy): a worker's heartbeat. samples: JSON
-- [[name, bucket, n], ..]. slots: JSON, its running jobs. bundles: the kinds whose bundles it reads, space-separated;
-- KIND=BYTES states the largest bundle that it takes.
-- common/histogram.h has the names and buckets of samples. Several samples of one bucket add up.
-- profile, busy: for census.lua.
-- Returns ok, the number of workers, the paused kinds (space-separated), 1 if the worker is drained, else 0, and the time.
local now = string.format('%d', (clock()))
local samples = ARGV[4] ~= '' and cjson.decode(ARGV[4]) or {}
call('SET', 'worker:' .. ARGV[2], ARGV[3], 'PX', BEAT_MS)
call('SET', 'slots:' .. ARGV[2], ARGV[5], 'PX', BEAT_MS)
-- A worker that states no size only sets readers:KIND to 1. A worker that overwrites this 1 sets work:small-bundles.
for kind, bytes in string.gmatch(ARGV[6], '([^%s=]+)=?(%d*)') do
    local size = (tonumber(bytes) or 0) >= 1048576 and 'large' or '1' -- BUNDLE_LARGE_BYTES
    if call('SET', 'readers:' .. kind, size, 'PX', BEAT_MS, 'GET') == '1' and size == 'large' then
        call('SET', 'work:small-bundles', '1', 'PX', BEAT_MS)
    end
end
if now - (call('ZSCORE', 'workers', ARGV[2]) or now) > BEAT_MS then
    call('SET', 'work:returned', now, 'PX', '60000')
end
call('ZADD', 'workers', now, ARGV[2])
if call('HGET', 'work:census:entries', ARGV[2]) == ARGV[8] .. ARGV[7] then
    call('ZADD', 'work:census:seen', now, ARGV[2])
else
    census.note(ARGV[2], now, ARGV[7], ARGV[8])
end
if call('EXISTS', 'settling') == 0 then -- settled.lua waits for the workers of the previous epoch
    call('ZREMRANGEBYSCORE', 'workers', '-inf', string.format('%d', now - BEAT_MS))
end

local function own_queue(kind)
    return queue_of(kind, kind == 'run' and string.match(ARGV[7], '"pool":"(.-)"'))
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

for _, s in ipairs(samples) do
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
return {'ok', call('ZCARD', 'workers'), table.concat(call('HKEYS', 'paused'), ' '),
    call('EXISTS', 'work:drain:' .. ARGV[2]), tonumber(now)}
