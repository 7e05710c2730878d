#!lua
-- SPDX-License-Identifier: Apache-2.0
-- uses: groups links members rare transition
-- create(epoch, id, kind, created, deadline, max, sender[, idem, digest[, refs[, group[, packed[, own[, options
-- [, params..]]]]]]]): creates the unconfirmed record. packed: the message, if the record is to keep it or
-- the job waits for others. own: the blobs uploaded with the job. options, params (in pieces): JSON.
-- A repeated request that finds the job unconfirmed calls again with that id. Both messages may be delivered, so the
-- blobs of both are kept. Refused when memory is full. Answers other than ok:
--   exists id kind state   the Idempotency-Key has a job; publish nothing. mismatch: that job has another digest
--   closed, no-group       the group accepts no member
--   refused                the option `replaces` names no ended member of the group, one of another sender, or one that
--                          another job replaces
--   no-other, open-other   the job would come after an unknown id, or after an open group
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
local options = ARGV[14] and ARGV[14] ~= '' and cjson.decode(ARGV[14])
local refusal = group and not state and members().refuses(group, options and options.replaces, ARGV[7])
if refusal then
    return refusal
end
local others = options and options.after
refusal = others and groups().refuses_after(others)
if refusal then
    return refusal
end
-- A resubmitted member keeps its place in its group's order, because later members may already be counted.
local created = state and group and call('HGET', key, 'created') or ARGV[4]
transition.create(key, ARGV[3], created, ARGV[6])
for i = 15, state and 0 or #ARGV do -- only once: the pieces of two requests would not fit together
    call('HSET', key, 'params' .. (i - 15), ARGV[i])
end
if ARGV[7] ~= '' then
    call('HSET', key, 'sender', ARGV[7])
end
if group and not state and options and options.replaces then
    call('HSET', 'job:' .. options.replaces, 'replacing', id)
    if members().is_cancelled(group) then
        call('HSET', key, 'again', 1) -- a worker may claim the job before its submit is confirmed
    end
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
    links().add_blobs(id, ARGV[10], clock() + 60000)
end
if ARGV[12] and ARGV[12] ~= '' and (not others or ARGV[10] ~= '') then
    call('HSET', key, 'message', ARGV[12])
end
if others then
    call('SET', 'in:' .. id, ARGV[12], 'PX', 60000)
    call('HSET', key, 'input', 1)
end
if ARGV[13] and ARGV[13] ~= '' then
    local more = call('HGET', key, 'own') -- from another message with the same key
    call('HSET', key, 'own', (more and more .. ' ' or '') .. ARGV[13])
end
if options then
    rare().save_options(key, options)
end
if others then
    links().need_predecessors(id, clock() + 60000)
end
if group then
    call('HSET', key, 'group', group)
    call('HSETNX', key, 'ties', GROUP_ONLY)
    members().expect(group, {id}, tonumber(ARGV[4]))
end
return 'ok'
