#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- What each owner has used. A period is a day (2027-01-31), a month (2027-01) or `all`. Sums are a JSON array, in the order
-- of enum use (tally.h).
--
-- accounts(epoch, 'add', id, day, json): adds {OWNER: sums, ..} to the day, its month and `all`. Again under this id adds nothing.
-- accounts(epoch, 'get', period, owner): answers JSON, {"owners": {OWNER: sums}, "days": {DAY: sums}}. owner '': of all,
-- and then without days, which only a month has.
--
-- account:PERIOD    hash OWNER -> sums
-- account:added:ID  this was added, 10 min
local DAY_MS = 86400000
local DAYS_KEPT_MS, MONTHS_KEPT_MS, ADDED_MS = 100 * DAY_MS, 1100 * DAY_MS, 600000

local function add(period, uses, kept_ms)
    local key = 'account:' .. period
    for owner, more in pairs(uses) do
        local sums = cjson.decode(call('HGET', key, owner) or '[]')
        for i = 1, #more do
            sums[i] = string.format('%.0f', (sums[i] or 0) + more[i]) -- cjson would write 14 digits
        end
        call('HSET', key, owner, '[' .. table.concat(sums, ',') .. ']')
    end
    if kept_ms then
        call('PEXPIRE', key, kept_ms)
    end
end

if ARGV[2] == 'add' then
    if call('SET', 'account:added:' .. ARGV[3], 1, 'NX', 'PX', ADDED_MS) then
        local uses = cjson.decode(ARGV[5])
        add(ARGV[4], uses, DAYS_KEPT_MS)
        add(string.sub(ARGV[4], 1, 7), uses, MONTHS_KEPT_MS)
        add('all', uses)
    end
    return 'ok'
end

local period, owner = ARGV[3], ARGV[4]
local owners, days = {}, {}

local function put(members, name, sums)
    members[#members + 1] = sums and cjson.encode(name) .. ':' .. sums or nil
end

if owner == '' then
    local fields = call('HGETALL', 'account:' .. period)
    for i = 1, #fields, 2 do
        put(owners, fields[i], fields[i + 1])
    end
else
    put(owners, owner, call('HGET', 'account:' .. period, owner))
    for number = 1, #period == 7 and 31 or 0 do
        local day = string.format('%s-%02d', period, number)
        put(days, day, call('HGET', 'account:' .. day, owner))
    end
end
return {'ok', '{"owners":{' .. table.concat(owners, ',') .. '},"days":{' .. table.concat(days, ',') .. '}}'}
