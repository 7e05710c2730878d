-- SPDX-License-Identifier: Apache-2.0
-- disks.lua - decides for unfit.lua whether a worker's disks suit a job. It reads and writes no key.
--
-- worker: a beat or a question, with `disks`: tmp, blobs -> free (bytes), nearly_full, noexec, error.
-- job: from wants.lua. Its learned.disks has what its runs have met:
--   runs, last    how many ended with an error of a disk, and the name of the last one
--   strikes       those on a disk that was sound without the job's files
--   filled        those of a program without a sandbox that left the disk full
--   tried         WORKER -> 'low' if its disk was nearly full, else 'sound'
--   room          DISK -> bytes that were too few; is_measured if the last run was seen to have used them up
--   short_since   since when it lacks space that others have taken, or certainly a TMPDIR without noexec
--   uses_tmp, exec   as in a disk_error
--   is_own        the errors count as the job's own from now on
--
-- A question's disk_error has `claimed` (differs between a worker's runs), uses_tmp, blames_disk (even if the worker
-- finds no fault), is_of_program (the program's error, not ours), room (0: not seen), is_crowded (others took space
-- during the run), exec ('certain' or 'perhaps': noexec was the cause), and is_own (the job may not run again:
-- worker/slot/rerun.c).
local STRIKES_MAX = 3 -- then only a larger disk is tried, so that the job has reruns left for it
local FILLED_MAX = 2 -- each leaves a worker unable to run programs
local GAIN, GAIN_BYTES = 9 / 8, 65536 -- another run is worthwhile with so much more space
local t = {}

local function met_by(job)
    return job.learned and job.learned.disks
end

-- Returns the worker's two disks; {} for one that the job is not known to use.
local function used(worker, job)
    local all, met = worker.disks or {}, met_by(job)
    local uses_tmp = job.kind == 'run' or job.kind == 'command' or met and met.uses_tmp
    return uses_tmp and all.tmp or {}, met and all.blobs or {}
end

local function has_more(disk, room)
    return room and disk.free and disk.free > room * GAIN + GAIN_BYTES
end

-- Returns what the worker lacks, if the job cannot run there.
function t.fault(worker, job)
    local tmp, blobs = used(worker, job)
    local cause = tmp.error or blobs.error
    return cause and 'a working disk (' .. cause .. ')'
end

-- Returns what the worker lacks, if the job would probably meet its error again there.
function t.likely_lack(name, worker, job)
    local met, tmp, blobs = met_by(job), used(worker, job)
    if not met or met.is_own then
        return nil
    elseif met.exec and tmp.noexec then
        return 'a TMPDIR without the mount option noexec'
    elseif not met.room or has_more(tmp, met.room.tmp) or has_more(blobs, met.room.blobs) then
        return nil
    end
    -- Free bytes say nothing about inodes, quotas and I/O errors.
    local is_low = tmp.nearly_full or blobs.nearly_full
    local may_differ = not is_low and met.tried[name] ~= 'sound' and not (met.is_measured and tmp.free)
    return not (may_differ and met.strikes < STRIKES_MAX) and
        ((is_low or met.is_measured) and 'enough free disk space' or 'a disk on which the job gets no error')
end

local function note_room(name, q, job, now)
    local e, met, tmp, blobs = q.disk_error, met_by(job), used(q, job)
    local is_low, before = tmp.nearly_full or blobs.nearly_full, not e.is_crowded and met.room or {}
    met.is_measured, met.tried[name] = e.room > 0, is_low and 'low' or 'sound'
    met.room = {tmp = tmp.free and math.max(before.tmp or 0, met.is_measured and e.room or tmp.free),
                blobs = not e.is_of_program and blobs.free and math.max(before.blobs or 0, blobs.free)}
    met.strikes = met.strikes + ((is_low or e.is_crowded) and 0 or 1)
    met.short_since = (e.is_crowded or met.strikes == 0) and (met.short_since or now)
end

-- A program's message alone is no reason to repeat a job whose sender has asked for a single attempt.
local function blames_disk(q, job)
    local e = q.disk_error
    return e.blames_disk and (job.attempts ~= 1 or not e.is_of_program or e.room > 0 or used(q, job).nearly_full)
end

-- Adds the question's disk_error to the job. Returns whether the worker may be at fault.
function t.note(name, q, job, now)
    local e, met = q.disk_error, met_by(job) or {runs = 0, strikes = 0, filled = 0, tried = {}}
    local is_noexec = e.exec and used(q, job).noexec
    job.learned.disks, met.uses_tmp, met.exec = met, e.uses_tmp, is_noexec and e.exec or met.exec
    local fault, run = t.fault(q, job), name .. ' ' .. e.claimed
    if met.is_own or not (fault or is_noexec or blames_disk(q, job)) then
        return false
    elseif met.last ~= run then -- else the call is repeated
        met.last, met.runs = run, met.runs + 1
        if fault and e.is_crowded and (job.kind == 'command' or q.offer.sender) then
            met.filled = met.filled + 1 -- it may have written outside its folder
        elseif is_noexec and e.exec == 'certain' then
            met.short_since = met.short_since or now
        elseif not fault and e.blames_disk then
            note_room(name, q, job, now)
        end
    end
    met.is_own = e.is_own or met.filled >= FILLED_MAX
    return not met.is_own
end

-- Whether to repeat the run on a disk that seems no better now: another job may have filled it for a moment.
-- Our own errors are retried anyway.
function t.deserves_repeat(q, job)
    local met = met_by(job)
    return q.disk_error.is_of_program and not met.is_measured and met.strikes == 1 and met.runs <= STRIKES_MAX
end

return t
