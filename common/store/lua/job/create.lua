#!lua
-- SPDX-License-Identifier: Apache-2.0
-- uses: groups links members merged needs needs_ties rare transition
-- create(epoch, id, kind, created, deadline, max, sender[, idem, digest[, refs[, group[, packed[, own[, options
-- [, params..]]]]]]]): creates the unconfirmed record. packed: the message, if the record is to keep it or
-- the job waits for others. own: the blobs uploaded with the job. options, params (in pieces): JSON.
-- A repeated request that finds the job unconfirmed calls again with that id. Both messages may be delivered, so the
-- blobs of both are kept. Calls may be merged. Refused when memory is full. Answers other than ok:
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

-- Returns the answer if the Idempotency-Key has a job, other than this one while it is unconfirmed.
local function find_by_key(id, idem, digest)
    local other = call('GET', 'idem:' .. idem)
    local r = other and call('HMGET', 'job:' .. other, 'state', 'kind', 'digest') or NONE
    if r[1] and (other ~= id or r[1] ~= 'unconfirmed') then
        return r[3] ~= digest and 'mismatch' or {'exists', other, r[2], r[1]}
    end
end

local function take_key(id, idem)
    local expired = call('SET', 'idem:' .. idem, id, 'PX', UNCONFIRMED_KEY_MS, 'GET')
    if expired and expired ~= id then
        rare().mark_repeated(expired)
    end
end

local function group_refuses(group, replaced, sender)
    if replaced then
        return members().refuses(group, replaced, sender)
    end
    local refusal = not is_open[group] and members().refuses(group)
    is_open[group] = not refusal
    return refusal
end

local function need_blobs(ids)
    if ids.names then
        needs().set_all(ids, ids.names, string.format('%d', clock() + UNCONFIRMED_MS))
    end
end

-- Puts the fields that a repeated request leaves or adds to. Returns the names of the job's blobs, if any.
local function put_first(id, refs, group, replaced, ...)
    for i = 1, select('#', ...) do -- the pieces of two requests would not fit together
        put(PARAMS[i], (select(i, ...)))
    end
    if group and replaced then
        call('HSET', 'job:' .. replaced, 'replacing', id)
        put('again', members().is_cancelled(group) and '1') -- a worker may claim the job before its submit is confirmed
    end
    if refs then
        local ids = share('blobs ' .. refs, id, need_blobs)
        ids.names = ids.names or links().blob_names(refs)
        put('blobs', ids.names)
        return ids.names
    end
end

local function expect(ids, group)
    members().expect(group, ids, ids.oldest)
end

local function create(id, kind, created, deadline, max, sender, idem, digest, refs, group, packed, own, options, ...)
    idem, refs, group, own = given(idem), given(refs), given(group), given(own)
    options = given(options) and cjson.decode(options) or NONE
    local key, others = 'job:' .. id, options.after
    local old = call('EXISTS', key) == 1 and call('HMGET', key, 'state', 'kind', 'created', 'ties', 'own') or NONE
    local state = old[1]
    local refusal = idem and idem ~= id and find_by_key(id, idem, digest) or
        state and state ~= 'unconfirmed' and {'exists', id, old[2], state} or
        group and not state and group_refuses(group, options.replaces, sender) or
        others and groups().refuses_after(others)
    if refusal then
        return refusal
    end
    count = 0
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
        take_key(id, idem)
    end
    if others then
        put('waits', others)
        put('input', '1')
        call('SET', 'in:' .. id, packed, 'PX', UNCONFIRMED_MS)
    end
    put('own', own and old[5] and old[5] .. ' ' .. own or own)
    put('message', (not others or refs) and packed)
    -- A resubmitted member keeps its place in its group's order, because later members may already be counted.
    create_record(key, kind, state and group and old[3] or created, max, unpack(fields, 1, count))
    if state and refs then
        links().add_blobs(id, refs, clock() + UNCONFIRMED_MS)
    end
    if others then
        links().need_predecessors(id, clock() + UNCONFIRMED_MS)
    end
    if group then
        local ids = share('group ' .. group, id, expect, group)
        ids.oldest = math.min(ids.oldest or math.huge, created)
    end
    return 'ok'
end

return merged(create)
