#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- objects(epoch, verb, ..): what a gateway needs to sign URLs for a worker, and to track multipart uploads. Answers ok
-- and pairs of texts. The first three verbs answer stale unless the claim (id, fence, copy) holds the job.
--   read CLAIM                         kind, sender, input_versions, output_object, upload and repin, as far as the job
--                                      has them. A tile has its parent's objects, and writes none
--   pin CLAIM UNPINNED PINNED          replaces input_versions unless an earlier attempt has, and no retry
--                                      (repin.lua) came since; answers as read
--   begun CLAIM OBJECT UPLOAD          makes UPLOAD the job's upload; stale unless its last one has ended
--   ended ID OBJECT UPLOAD             the upload was completed or aborted
--   broken                             entries of work:uploads that no attempt will complete, each with 'expired' if the
--                                      job's record is gone, else ''
--   earlier KEY DIGEST                 id and state of the accepted job with this Idempotency-Key and digest, or gone
--
--   job:ID         also upload: FENCE UPLOAD, the only multipart upload that a gateway may complete for the job
--   work:uploads   zset of ID, OBJECT and UPLOAD, joined by newlines, by when they are checked next
local CHECK_MS, ABORT_MS, BATCH = 5000, 60000, 64
local verb, id = ARGV[2], ARGV[3]

local function entry_of(object, upload)
    return id .. '\n' .. object .. '\n' .. upload
end

-- Returns the job's last upload, and whether the attempt that began it still runs.
local function upload_of(job)
    local r = call('HMGET', 'job:' .. job, 'upload', 'state', 'fence')
    local fence, upload = string.match(r[1] or '', '^(%d+) (.*)$')
    return upload or '', r[2] == 'in-progress' and r[3] == fence
end

if verb == 'broken' then
    local now, answer = clock(), {'ok'}
    for _, entry in ipairs(call('ZRANGE', 'work:uploads', '-inf', now, 'BYSCORE', 'LIMIT', 0, BATCH)) do
        local job, upload = string.match(entry, '^([^\n]*)\n[^\n]*\n(.*)$')
        local last, is_running = upload_of(job)
        local is_broken = last ~= upload or not is_running
        call('ZADD', 'work:uploads', now + (is_broken and ABORT_MS or CHECK_MS), entry)
        if is_broken then
            answer[#answer + 1], answer[#answer + 2] = entry, call('EXISTS', 'job:' .. job) == 0 and 'expired' or ''
        end
    end
    return answer
end

if verb == 'earlier' then
    local job = call('GET', 'idem:' .. ARGV[3])
    local r = job and call('HMGET', 'job:' .. job, 'state', 'digest') or {}
    return r[2] == ARGV[4] and r[1] ~= 'unconfirmed' and {'ok', job, r[1]} or 'gone'
end

local key = 'job:' .. id
if verb == 'ended' then
    call('ZREM', 'work:uploads', entry_of(ARGV[4], ARGV[5]))
    if upload_of(id) == ARGV[5] then
        call('HDEL', key, 'upload')
    end
    return {'ok'}
end

if verb == 'begun' then -- also if the claim is stale: then the upload is broken
    call('ZADD', 'work:uploads', clock() + CHECK_MS, entry_of(ARGV[6], ARGV[7]))
end
local claim = call('HMGET', key, 'state', 'fence', 'copy', 'parent', 'repin', 'marked')
if claim[1] ~= 'in-progress' or claim[2] ~= ARGV[4] or claim[3] ~= ARGV[5] or ARGV[5] == '' then
    return 'stale'
end
if verb == 'begun' then
    local last = upload_of(id)
    if last ~= '' and last ~= ARGV[7] then -- a repeated request was faster
        return 'stale'
    end
    call('HSET', key, 'upload', ARGV[4] .. ' ' .. ARGV[7])
    return {'ok'}
end
local may_repin = claim[5] and not claim[6] -- an older copy of the message may have run since, and left a checkpoint
if verb == 'pin' then
    local old = call('HMGET', key, 'input_versions', 'reuse', 'idem')
    if old[1] == ARGV[6] or may_repin then
        call('HSET', key, 'input_versions', ARGV[7])
    end
    if may_repin and old[1] ~= ARGV[7] and old[2] == '1' and old[3] then -- that key stands for the old versions
        call('DEL', 'idem:' .. old[3])
    end
    call('HDEL', key, 'repin')
end
local r = call('HMGET', claim[4] and 'job:' .. claim[4] or key, 'kind', 'sender', 'input_versions', 'output_object')
if not r[1] then -- Redis has lost the parent, and the tile's next renewal restores it
    return 'stale'
end
return {'ok', 'kind', r[1], 'sender', r[2] or '', 'input_versions', r[3] or '', 'output_object',
        not claim[4] and r[4] or '', 'upload', (upload_of(id)), 'repin', may_repin and '1' or ''}
