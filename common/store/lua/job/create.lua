#!lua
-- SPDX-License-Identifier: Apache-2.0
-- create(epoch, id, kind, created, deadline, max, sender[, idem, digest[, refs[, group[, packed[, own[, options
-- [, params..]]]]]]]): creates the unconfirmed record. packed: the message, if the record is to keep it or
-- the job waits for others. own: the blobs uploaded with the job. options, params (in pieces): JSON.
-- A repeated request that finds the job unconfirmed calls again with that id. Both messages may be delivered, so the
-- blobs of both are kept. That holds also after the first record has expired: Redis cannot tell a power cut, after
-- which no client has that id, from a restored backup, after which one may have it. Calls may be merged.
-- Refused when memory is full. Answers other than ok:
--   exists id kind state   the Idempotency-Key or the id has a job; publish nothing. mismatch: it has another digest
--   closed, no-group       the group accepts no member
--   refused                the option `replaces` names no ended member of the group, one of another sender, or one that
--                          another job replaces
--   no-other, open-other   the job would come after an unknown id, or after an open group
local UNCONFIRMED_MS = '60000'
local NONE = {}
local PARAMS = {'params0', 'params1', 'params2', 'params3', 'params4', 'params5', 'params6', 'params7', 'params8',
                'params9'}
local create_record = transition.create
local fields, count = {}, 0 -- of the current job's record
local is_open = {} -- by group

local function given(argument)
    return argument ~= '' and argument
end

local function put(field, value)
    if value and value ~= '' then
        fields[count + 1], fields[count + 2], count = field, value, count + 2
    end
end

-- Returns the digest and the own blobs of a job whose unconfirmed record has expired.
local function read_request(id)
    return string.match(call('GET', 'work:request:' .. id) or '', '^(%S+) ?(.*)$')
end

-- Returns the answer if the Idempotency-Key has a job, other than this one while it is unconfirmed. Otherwise returns
-- nil, and the job's own blobs if this call repeats it after its record has expired.
local function find_by_key(id, kind, idem, digest)
    local other = call('GET', 'idem:' .. idem)
    local r = other and call('HMGET', 'job:' .. other, 'state', 'kind', 'digest') or NONE
    if r[1] and (other ~= id or r[1] ~= 'unconfirmed') then
        return r[3] ~= digest and 'mismatch' or {'exists', other, r[2], r[1]}
    elseif other and not r[1] then
        local first_digest, own = read_request(other)
        if first_digest == digest then
            return other ~= id and {'exists', other, kind, 'unconfirmed'}, given(own)
        end
    end
end

-- A key of reuse.lua is shared by different submits, and a derived id is the same for each repeat anyway.
local function take_key(id, idem, digest, own)
    call('SET', 'idem:' .. idem, id, 'PX', UNCONFIRMED_KEY_MS)
    if idem ~= id and string.sub(idem, 1, 6) ~= 'reuse:' then
        call('SET', 'work:request:' .. id, own and digest .. ' ' .. own or digest, 'PX', UNCONFIRMED_KEY_MS)
    end
end

local function add_expired_blobs(id, names)
    local blobs = {}
    for name in string.gmatch(names, '%S+') do
        blobs[#blobs + 1] = name
    end
    links.add_blobs(id, cjson.encode({blobs = blobs}), clock() + UNCONFIRMED_MS)
end

local function group_refuses(group, replaced, sender)
    if replaced then
        return members.refuses(group, replaced, sender)
    end
    local refusal = not is_open[group] and members.refuses(group)
    is_open[group] = not refusal
    return refusal
end

local function need_blobs(ids)
    if ids.names then
        needs.set_all(ids, ids.names, string.format('%d', clock() + UNCONFIRMED_MS))
    end
end

-- Puts the fields that a repeated request leaves or adds to. Returns the names of the job's blobs, if any.
local function put_first(id, refs, group, replaced, ...)
    for i = 1, select('#', ...) do -- the pieces of two requests would not fit together
        put(PARAMS[i], (select(i, ...)))
    end
    if group and replaced then
        call('HSET', 'job:' .. replaced, 'replacing', id)
        put('again', members.is_cancelled(group) and '1') -- a worker may claim the job before its submit is confirmed
    end
    if refs then
        local ids = merged.share('blobs ' .. refs, id, need_blobs)
        ids.names = ids.names or links.blob_names(refs)
        put('blobs', ids.names)
        return ids.names
    end
end

local function expect(ids, group)
    members.expect(group, ids, ids.oldest)
end

local function create(id, kind, created, deadline, max, sender, idem, digest, refs, group, packed, own, options, ...)
    idem, refs, group, own = given(idem), given(refs), given(group), given(own)
    options = given(options) and cjson.decode(options) or NONE
    local key, others = 'job:' .. id, options.after
    local old = call('EXISTS', key) == 1 and call('HMGET', key, 'state', 'kind', 'created', 'ties', 'own') or NONE
    local state, refusal, expired_own = old[1], nil, nil
    if state then
        removed.note_repeat(id, math.max(created, old[3]))
    end
    if idem and idem ~= id then
        refusal, expired_own = find_by_key(id, kind, idem, digest)
    end
    refusal = refusal or state and state ~= 'unconfirmed' and {'exists', id, old[2], state} or
        group and not state and group_refuses(group, options.replaces, sender) or
        others and groups.refuses_after(others)
    if refusal then
        return refusal
    end
    local first_own = old[5] or expired_own
    count, own = 0, own and first_own and first_own .. ' ' .. own or own or first_own
    put('group', group)
    local blobs = not state and put_first(id, refs, group, options.replaces, ...)
    put('ties', (blobs or needs_ties(options)) and '1' or old[4] or group and GROUP_ONLY)
    put('sender', not options.sender and sender)
    for name, value in pairs(options) do
        fields[count + 1], fields[count + 2], count = name, value, count + 2
    end
    if deadline ~= '0' then
        put('deadline', deadline)
        call('ZADD', 'deadlines', deadline, id)
    end
    if idem then
        put('idem', idem)
        fields[count + 1], fields[count + 2], count = 'digest', digest, count + 2
        take_key(id, idem, digest, own)
    end
    if others then
        put('waits', others)
        put('input', '1')
        call('SET', 'in:' .. id, packed, 'PX', UNCONFIRMED_MS)
    end
    put('own', own)
    put('message', (not others or refs) and packed)
    -- A resubmitted member keeps its place in its group's order, because later members may already be counted.
    create_record(key, kind, state and group and old[3] or created, max, unpack(fields, 1, count))
    if state and refs then
        links.add_blobs(id, refs, clock() + UNCONFIRMED_MS)
    elseif expired_own then
        add_expired_blobs(id, expired_own)
    end
    if others then
        links.need_predecessors(id, clock() + UNCONFIRMED_MS)
    end
    if group then
        local ids = merged.share('group ' .. group, id, expect, group)
        ids.oldest = math.min(ids.oldest or math.huge, created)
    end
    return 'ok'
end

return merged.serve_all(ARGV, create)
