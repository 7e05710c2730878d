-- SPDX-License-Identifier: Apache-2.0
-- uses: groups links rare tiles
-- transition.lua: what a change of state does to counters and indexes.
-- Tells those who follow the fleet (events.lua), if there are any, which state a job is in now.
local function tell(id, kind, state)
    if call('EXISTS', 'listeners') == 1 then
        local r = call('HMGET', 'job:' .. id, 'group', 'parent', 'sender')
        call('XADD', 'events', 'MAXLEN', '~', 10000, '*', 'job',
             id .. ' ' .. kind .. ' ' .. state .. ' ' .. (r[1] or '-') .. ' ' .. (r[2] or '-') ..
                 (r[3] and ' ' .. r[3] or ''))
    end
end

-- An unconfirmed record counts from now on, and lives until its job has ended.
local function count_in(id, kind, created, idem, is_tied)
    call('PERSIST', 'job:' .. id)
    call('ZADD', 'jobs', created, id)
    call('HINCRBY', 'count', 'accepted:' .. kind, 1)
    if idem then
        call('PERSIST', 'idem:' .. idem)
    end
    if is_tied then
        links().need_blobs(id, '+inf')
        groups().count_in(id)
    end
end

-- Gives a live job its place in ix: and in what it is tied to.
local function place(id, kind, score, is_tied)
    score = tonumber(score)
    if is_tied and score < RUNNING then
        score = rare().wait_for_start(id, kind, score)
    end
    call('ZADD', 'ix:' .. kind, score, id)
    if is_tied then
        groups().place(id, score)
    end
    tell(id, kind, score < RUNNING and 'pending' or score < WAITING and 'in-progress' or 'retrying')
end

-- The marks of an end; the caller has written state, finished and input. retention: ms.
local function close(id, kind, from, state, retention, idem, watch, is_tied)
    if from == 'unconfirmed' then
        call('HINCRBY', 'count', 'accepted:' .. kind, 1)
        call('ZADD', 'jobs', call('HGET', 'job:' .. id, 'created'), id)
    else
        call('ZREM', 'ix:' .. kind, id)
    end
    call('HINCRBY', 'count', state .. ':' .. kind, 1)
    call('ZADD', 'listed:' .. kind, LISTED[state] + (call('ZSCORE', 'jobs', id) or 0), id)
    call('PEXPIRE', 'job:' .. id, retention)
    if idem and call('GET', 'idem:' .. idem) == id then
        call('PEXPIRE', 'idem:' .. idem, retention)
    end
    if watch then
        -- Ties may go on changing the record.
        publish('millrace:ended', is_tied and id or rare().notice(id, state))
    end
    if is_tied then
        links().close(id, from, state, retention)
    end
    tell(id, kind, state)
end

-- Whether the claim with this fence, made in the epoch `claimed`, still holds
-- the record. Returns state, fence, kind, idem, watch, pulled and ties as a list, or nil and
-- the answer. After a Redis loss the claim itself may be what was lost: then the
-- record is missing or older than the claim (its fence is lower), and is brought
-- to where the claim had left it. wins: also when a newer claim holds the record,
-- or an older one has failed it.
local function hold(id, fence, claimed, born, wins)
    local key = 'job:' .. id
    local r = call('HMGET', key, 'state', 'fence', 'kind', 'idem', 'watch', 'pulled', 'ties')
    local state = r[1]
    if state == 'cancelled' then
        return nil, 'cancelled'
    end
    if r[2] == fence then
        return r
    end
    local is_newer = (tonumber(r[2]) or 0) > tonumber(fence)
    if state == 'completed' or state == 'failed' and (is_newer or not wins) then
        return nil, 'stale'
    end
    if claimed == ARGV[1] then
        return nil, state and 'stale' or 'gone'
    end
    if is_newer and not wins then
        return nil, 'stale'
    end
    local b = cjson.decode(born)
    if not state then
        b.is_replay = wins
        rare().recreate(id, b, 'in-progress', RUNNING + b.started)
    else
        tiles().fill_in(id, born)
        if state == 'unconfirmed' then
            count_in(id, r[3], call('HGET', key, 'created'), r[4], r[7])
        elseif state == 'failed' then
            call('HINCRBY', 'count', 'failed:' .. r[3], -1)
            call('ZREM', 'listed:' .. r[3], id)
            if r[7] then
                groups().revive(id)
            end
        end
        rare().input_drop(id)
        call('HSET', key, 'state', 'in-progress', 'attempt', b.attempt, 'input', 0)
        place(id, r[3], RUNNING + b.started, r[7])
    end
    call('HSET', key, 'fence', fence, 'owner', b.owner, 'copy', b.copy, 'started', b.started, 'lease', 0)
    return call('HMGET', key, 'state', 'fence', 'kind', 'idem', 'watch', 'pulled', 'ties')
end

transition = {tell = tell, count_in = count_in, place = place, close = close, hold = hold}
