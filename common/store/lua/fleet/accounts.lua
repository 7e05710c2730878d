#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- accounts - each sender's usage in a period: a day (2027-01-31), a month (2027-01) or `all`. Sums are a JSON array in
-- the order of enum use (tally.h). By `verb`:
--
-- add{posting, day, uses}: adds JSON {SENDER: sums, ..} to the day, its month and `all`, once for each posting.
-- get{period, sender}: returns ok{data}, JSON {"owners": {SENDER: sums}, "days": {DAY: sums}}. The sender ''
-- means all. `days` is filled only for one sender and a month.
--
--   account:PERIOD    hash SENDER -> sums
--   account:added:ID  this posting was added, 10 min
local DAYS_KEPT_MS, MONTHS_KEPT_MS, ADDED_MS = '8640000000', '95040000000', '600000' -- 100 days, 1,100 days

local function add(period, uses, kept_ms)
    local key = 'account:' .. period
    for sender, more in pairs(uses) do
        local sums = cjson.decode(call('HGET', key, sender) or '[]')
        for i = 1, #more do
            sums[i] = string.format('%d', (sums[i] or 0) + more[i]) -- cjson keeps only 14 digits
        end
        call('HSET', key, sender, '[' .. table.concat(sums, ',') .. ']')
    end
    if kept_ms then
        call('PEXPIRE', key, kept_ms)
    end
end

if request.verb == 'add' then
    if call('SET', 'account:added:' .. request.posting, '1', 'NX', 'PX', ADDED_MS) then
        local uses = cjson.decode(request.uses)
        add(request.day, uses, DAYS_KEPT_MS)
        add(string.sub(request.day, 1, 7), uses, MONTHS_KEPT_MS)
        add('all', uses)
    end
    return 'ok'
end

local period, sender = request.period, request.sender
local senders, days = {}, {}

local function put(members, name, sums)
    members[#members + 1] = sums and cjson.encode(name) .. ':' .. sums or nil
end

if sender == '' then
    local fields = call('HGETALL', 'account:' .. period)
    for i = 1, #fields, 2 do
        put(senders, fields[i], fields[i + 1])
    end
else
    put(senders, sender, call('HGET', 'account:' .. period, sender))
    for number = 1, #period == 7 and 31 or 0 do
        local day = string.format('%s-%02d', period, number)
        put(days, day, call('HGET', 'account:' .. day, sender))
    end
end
return {'ok', data = '{"owners":{' .. table.concat(senders, ',') .. '},"days":{' .. table.concat(days, ',') .. '}}'}
