#!lua
-- SPDX-License-Identifier: Apache-2.0
-- uses: groups links rare transition
-- create(epoch, id, kind, created, deadline, max, sender[, idem, digest[, refs[, group[, packed[, own[, options
-- [, params..]]]]]]]): the unconfirmed record, uncounted and short-lived. Refuses when memory is full, or where the
-- group is closed or there is none: `closed`, `no-group`; where it is to come after what is not there,
-- or after an open group: `no-other`, `open-other`. A repeated
-- request that finds it unconfirmed creates it again by its id: its message may be out
-- beside the first one, so the blobs of both are tied. packed: the message, where all of the input
-- is in blobs, or the job waits for others: should it be lost, it is published again.
-- own: those of its blobs that came with it. options, params (in pieces): JSON. `exists` where it counts by then:
-- no other message of it is to be published.
local id, idem = ARGV[2], ARGV[8] ~= '' and ARGV[8]
local key = 'job:' .. id
if idem then
    local other = call('GET', 'idem:' .. idem)
    if other then
        local r = call('HMGET', 'job:' .. other, 'state', 'kind', 'digest')
        if r[1] and (other ~= id or r[1] ~= 'unconfirmed') then
            if r[3] ~= ARGV[9] then
                return 'mismatch'
            end
            return {'exists', other, r[2], r[1]}
        end
    end
end
local state = call('HGET', key, 'state')
if state and state ~= 'unconfirmed' then
    return 'ok'
end
local group = ARGV[11] ~= '' and ARGV[11]
local no = group and not state and groups().refuses(group)
if no then
    return no
end
local options = ARGV[14] and ARGV[14] ~= '' and cjson.decode(ARGV[14])
local others = options and options.after
no = others and groups().refuses_after(others)
if no then
    return no
end
-- A member that is sent again keeps its place in the order of its group: later ones may count already.
local created = state and group and call('HGET', key, 'created') or ARGV[4]
transition.create(key, ARGV[3], created, ARGV[6])
for i = 15, state and 0 or #ARGV do -- once: the pieces of two requests would not fit together
    call('HSET', key, 'params' .. (i - 15), ARGV[i])
end
if ARGV[7] ~= '' then
    call('HSET', key, 'sender', ARGV[7])
end
if ARGV[5] ~= '0' then
    call('HSET', key, 'deadline', ARGV[5])
    call('ZADD', 'deadlines', ARGV[5], id)
end
if idem then
    call('HSET', key, 'idem', idem, 'digest', ARGV[9])
    call('SET', 'idem:' .. idem, id, 'PX', 60000)
end
if ARGV[10] and ARGV[10] ~= '' then
    links().tie_blobs(id, ARGV[10], clock() + 60000)
end
if ARGV[12] and ARGV[12] ~= '' and (not others or ARGV[10] ~= '') then
    call('HSET', key, 'message', ARGV[12])
end
if others then
    call('SET', 'in:' .. id, ARGV[12], 'PX', 60000)
    call('HSET', key, 'input', 1)
end
if ARGV[13] and ARGV[13] ~= '' then
    local more = call('HGET', key, 'own') -- of another message under the same key
    call('HSET', key, 'own', (more and more .. ' ' or '') .. ARGV[13])
end
if options then
    rare().keep_options(key, options)
end
if others then
    links().tie_others(id, clock() + 60000)
end
if group then
    call('HSET', key, 'group', group)
    call('HSETNX', key, 'ties', GROUP_ONLY)
    groups().expect(group, {id}, tonumber(ARGV[4]))
end
return 'ok'
