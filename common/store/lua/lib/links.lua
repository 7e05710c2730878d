-- SPDX-License-Identifier: Apache-2.0
-- links.lua - what a job with `ties` is linked to: input blobs, jobs that it comes after, a group, tiles, a callback.
--
--   job:ID   also blobs: the names that the job needs (needs.lua), space-separated; own: blobs uploaded with the job
local WRITTEN_MS = 60000
local t = {}

-- Returns the blob names in a message's refs, or nil. A foreign producer may have written anything there.
function t.blob_names(refs)
    local is_json, value = pcall(cjson.decode, refs)
    local names = {}
    if is_json and type(value) == 'table' and type(value.blobs) == 'table' then
        for _, name in ipairs(value.blobs) do
            if type(name) == 'string' and string.match(name, '^[0-9a-z-]+$') then
                names[#names + 1] = name
            end
        end
    end
    return #names > 0 and table.concat(names, ' ') or nil
end

-- Registers that the job needs its blobs until `till`; nil releases them.
function t.need_blobs(id, till)
    local names = call('HGET', 'job:' .. id, 'blobs')
    if names then
        needs.set(id, names, till)
    end
end

-- Adds names to what the job needs. Returns its `ties`.
local function add_needs(id, names, till)
    local all = call('HGET', 'job:' .. id, 'blobs') or ''
    for name in string.gmatch(names, '%S+') do
        if not string.find(' ' .. all .. ' ', ' ' .. name .. ' ', 1, true) then
            all = all == '' and name or all .. ' ' .. name
        end
    end
    call('HSET', 'job:' .. id, 'ties', 1, 'blobs', all)
    t.need_blobs(id, till)
    return '1'
end

-- Registers that the job needs the records of the jobs that it comes after, and the results that are its input.
function t.need_predecessors(id, till)
    local r = call('HMGET', 'job:' .. id, 'after', 'result_of', 'blobs')
    local names = {}
    for other in string.gmatch(r[1] or '', '[%x-]+') do
        names[#names + 1] = (string.find(r[2] or '', other, 1, true) and 'result-' or 'end-') .. other
    end
    if names[1] and not string.find(r[3] or '', names[1], 1, true) then
        add_needs(id, table.concat(names, ' '), till)
    end
end

-- Adds the blobs of a message's refs to those of the job's earlier messages. Returns its `ties`.
function t.add_blobs(id, refs, till)
    local names = t.blob_names(refs)
    return names and add_needs(id, names, till)
end

-- Updates the links of a job that has ended. A failed job needs its blobs while its message is kept for a retry.
-- The job's own blobs are deleted only when Redis has surely persisted the end; until then it may have to run
-- again. Returns the job's group, if it has one.
function t.on_end(id, from, state, retention)
    local r = call('HMGET', 'job:' .. id, 'input', 'total', 'group', 'own', 'callback', 'awaited', 'kind', 'blobs')
    local till = state == 'failed' and r[1] == '1' and clock() + retention or nil
    if r[8] then
        needs.set(id, r[8], till)
    end
    for name in string.gmatch(r[4] or '', '%S+') do
        call('ZADD', 'spent', till or clock() + WRITTEN_MS, name)
    end
    local may_be_replaced = state == 'cancelled' and r[7] == 'run' and not r[4] -- replace.lua needs the message
    if state ~= 'failed' and not may_be_replaced then
        call('HDEL', 'job:' .. id, 'message')
    end
    if r[2] then
        call('DEL', 'open:' .. id)
        call('PEXPIRE', 'group:' .. id, retention)
        call('PEXPIRE', 'sealed:' .. id, retention)
        if state ~= 'failed' then
            kept_inputs.drop(id)
        end
    end
    if r[3] then
        endings.end_member(r[3], id, from, state, retention)
    end
    if r[5] then
        job_results.queue_callback('job:' .. id)
    end
    if r[6] then
        needs.keep_job(id)
        job_waits.request_check('after:' .. id)
    end
    return r[3]
end

return t
