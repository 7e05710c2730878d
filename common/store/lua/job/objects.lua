#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- objects - what a gateway needs to sign URLs for a worker, and to track multipart uploads. By `verb`, of which the
-- first three also take a claim {id, fence, copy}, and answer stale unless it holds the job:
--   read{}                     returns ok{items}: kind, sender, input_versions, output_object, upload and repin, as far
--                              as the job has them. A tile has its parent's objects, and writes none
--   pin{unpinned, pinned}      replaces input_versions unless an earlier attempt has, and no retry (repin.lua) came
--                              since; answers as read
--   begun{object, upload}      makes that the job's upload; stale unless its last one has ended
--   ended{id, object, upload}  the upload was completed or aborted
--   broken{}                   returns ok{items}: entries of work:uploads that no attempt will complete, each with
--                              'expired' if the job's record is gone, else ''
--   earlier{idem, digest}      returns ok{items}: id and state of the accepted job with this Idempotency-Key and
--                              digest; or gone
--
--   job:ID         also upload: FENCE UPLOAD, the only multipart upload that a gateway may complete for the job
--   work:uploads   zset of ID, OBJECT and UPLOAD, joined by newlines, by when they are checked next
local CHECK_MS, ABORT_MS, BATCH = 5000, 60000, 64
local verb, id = request.verb, request.id

local function own_entry()
    return id .. '\n' .. request.object .. '\n' .. request.upload
end

-- Returns the job's last upload, and whether the attempt that began it still runs.
local function upload_of(job)
    local noted, state, fence = unpack(call('HMGET', 'job:' .. job, 'upload', 'state', 'fence'))
    local its_fence, upload = string.match(noted or '', '^(%d+) (.*)$')
    return upload or '', state == 'in-progress' and fence == its_fence
end

if verb == 'broken' then
    local now, items = clock(), {}
    for _, entry in ipairs(call('ZRANGE', 'work:uploads', '-inf', now, 'BYSCORE', 'LIMIT', 0, BATCH)) do
        local job, upload = string.match(entry, '^([^\n]*)\n[^\n]*\n(.*)$')
        local last, is_running = upload_of(job)
        local is_broken = last ~= upload or not is_running
        call('ZADD', 'work:uploads', now + (is_broken and ABORT_MS or CHECK_MS), entry)
        if is_broken then
            items[#items + 1], items[#items + 2] = entry, call('EXISTS', 'job:' .. job) == 0 and 'expired' or ''
        end
    end
    return {'ok', items = items}
end

if verb == 'earlier' then
    local job = call('GET', 'idem:' .. request.idem)
    local state, digest = unpack(job and call('HMGET', 'job:' .. job, 'state', 'digest') or {})
    return digest == request.digest and state ~= 'unconfirmed' and {'ok', items = {job, state}} or 'gone'
end

local key = 'job:' .. id
if verb == 'ended' then
    call('ZREM', 'work:uploads', own_entry())
    if upload_of(id) == request.upload then
        call('HDEL', key, 'upload')
    end
    return 'ok'
end

if verb == 'begun' then -- also if the claim is stale: then the upload is broken
    call('ZADD', 'work:uploads', clock() + CHECK_MS, own_entry())
end
local state, fence, copy, parent, wants_repin, marked =
    unpack(call('HMGET', key, 'state', 'fence', 'copy', 'parent', 'repin', 'marked'))
if state ~= 'in-progress' or fence ~= request.fence or copy ~= request.copy or copy == '' then
    return 'stale'
end
if verb == 'begun' then
    local last = upload_of(id)
    if last ~= '' and last ~= request.upload then -- a repeated request was faster
        return 'stale'
    end
    call('HSET', key, 'upload', fence .. ' ' .. request.upload)
    return 'ok'
end
local may_repin = wants_repin and not marked -- an older copy of the message may have run since, and left a checkpoint
if verb == 'pin' then
    local old, reuse, idem = unpack(call('HMGET', key, 'input_versions', 'reuse', 'idem'))
    if old == request.unpinned or may_repin then
        call('HSET', key, 'input_versions', request.pinned)
    end
    if may_repin and old ~= request.pinned and reuse == '1' and idem then -- that key stands for the old versions
        call('DEL', 'idem:' .. idem)
    end
    call('HDEL', key, 'repin')
end
local kind, sender, versions, output =
    unpack(call('HMGET', parent and 'job:' .. parent or key, 'kind', 'sender', 'input_versions', 'output_object'))
if not kind then -- Redis has lost the parent, and the tile's next renewal restores it
    return 'stale'
end
return {'ok', items = {'kind', kind, 'sender', sender or '', 'input_versions', versions or '', 'output_object',
                       not parent and output or '', 'upload', (upload_of(id)), 'repin', may_repin and '1' or ''}}
