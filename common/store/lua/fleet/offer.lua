#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- offer{worker, offer}: a worker reports what it offers to programs (offers.lua); '' when it takes no more jobs.
-- Returns ok{data}, a JSON array of phrases: what is broken there, and what only other live workers have. Pools differ
-- on purpose, so across pools only the commands are compared.
local KEPT_MS = 3600000 -- unfit.lua asks when a fitting worker was last seen
local SHARED_MS = 100 -- equal workers that report within this time get the same answer
local name, text, now = request.worker, request.offer, (clock())
local key = offers.key(text)
local is_known, cache = call('ZSCORE', key, name), string.gsub(key, 'offer', 'lacks')
if not is_known then
    offers.withdraw(name)
end
if text == '' then
    return {'ok', data = '[]'}
end
call('ZADD', key, string.format('%d', now), name)
call('PEXPIRE', key, string.format('%d', offers.LIVE_MS))
local answer = is_known and call('GET', cache)
if answer then
    return {'ok', data = answer}
end
call('ZREMRANGEBYSCORE', key, '-inf', now - offers.LIVE_MS)
call('ZADD', 'work:offers', now, text)
call('ZREMRANGEBYSCORE', 'work:offers', '-inf', now - KEPT_MS)
call('PEXPIRE', 'work:offers', KEPT_MS)
call('SET', 'work:offered-since', call('GET', 'work:offered-since') or now, 'PX', offers.LIVE_MS)

local own, all = cjson.decode(text), offers.all(now)

-- The hash is for the time without workers.
local hash = offers.environments_key(own.pool)
for environment, variants in pairs(offers.variants(offers.of_pool(all, own.pool))) do
    call('HSET', hash, environment, variants[1].versions)
    call('HSET', hash, environment .. '/platform', variants[1].platform)
end

local phrases, is_said = {}, {}
local function say(...)
    local phrase = string.format(...)
    phrases[#phrases + 1] = not is_said[phrase] and phrase or nil
    is_said[phrase] = true
end

-- Of two workers that differ, only the one with the rarer offer is said to lack something.
local function compare(other, is_more_common)
    for title, entry in pairs(other.entries) do
        local here, kind = own.entries[title], string.find(title, '^command ') and 'command' or 'run'
        if not here and not entry.owner and own.kinds[kind] and (kind == 'command' or other.pool == own.pool) then
            say('the %s', title)
        elseif is_more_common and here and here.python and entry.python and here.python ~= entry.python then
            say('Python %s in the %s (it has %s)', entry.python, title, here.python)
        end
    end
    if is_more_common and other.machine ~= own.machine then
        say('the machine type %s (it is %s)', other.machine, own.machine)
    end
end

for title, entry in pairs(own.entries) do
    if entry.error then
        say('a working %s (%s)', title, entry.error)
    end
end
if own.pool and call('EXISTS', 'work:declared:' .. queue_of('run', own.pool)) == 0 then
    say('a gateway that has its pool %s in MILLRACE_POOLS', own.pool)
end
if own.sender then
    say('a sandbox (it runs only programs %s)', own.sender == '' and 'in place' or 'of ' .. own.sender)
end
for _, other in ipairs(all) do
    if other.count > 0 and other.key ~= key then
        compare(other, other.pool == own.pool and other.count >= call('ZCARD', key))
    end
end
table.sort(phrases)
answer = #phrases > 0 and cjson.encode(phrases) or '[]'
call('SET', cache, answer, 'PX', SHARED_MS)
return {'ok', data = answer}
