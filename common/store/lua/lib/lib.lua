-- SPDX-License-Identifier: Apache-2.0
-- lib.lua - the start of the function library: what all scripts share, and the check of the caller's epoch.
-- README.md has the conventions.
--
-- Keys. A library or script that has keys of its own describes them.
--   epoch           set by boot.lua: microseconds as decimal text
--   run_id          the Redis process and the format of the data (formats.lua)
--   settling        exists briefly after a restart or failover, while clients replay their last calls
--   work:gateways   zset of gateways by their last heartbeat (settled.lua)
--   work:gaps       JSON [[from, to], ..] in ms: writes of these times may be missing (boot.lua). from 0: all earlier
--   job:ID          hash, the job's record. A hash without `state` is not a record, only a mark (pulled, forgotten).
--     state         unconfirmed, pending, in-progress, retrying, completed, failed or cancelled
--     kind, created (by the producer's clock), max (attempts allowed for errors), deadline (for the start)
--     label, ..     the options of common/job/job_options.def; sender: name of the API key
--     params0..9    the parameters as pieces of JSON, for display; from create.lua, or bundle.lua for a large job
--     idem, digest  the Idempotency-Key, and the SHA-256 of the request
--     placed        the pool whose queue and index have the job, or had it last; absent: the default pool
--     queued        when the job became pending again; absent: at `created`
--     fence, copy, owner, started, lease (its end), attempt   of the last claim
--     limited       1: the last claim has entered the job in running:SENDER
--     turn          which of its owner's bundles completed the job
--     away          1: the owner has lost the delivery and keeps computing
--     extended      `LEASE COUNT`: claims extended the lease COUNT times in a row, last to LEASE (await_owner.lua)
--     progress      0 to 1
--     mark, marked  the checkpoint: 64 bytes, and a number that tells how far it is; the kind defines both
--     marker, marked_at   the fence of the claim that saved the checkpoint, and when
--     resumed       marked_at of the checkpoint from which the last claim started
--     handed-back   attempts since the last checkpoint that a stopping worker interrupted
--     reruns        a line for each incident after which the job ran again without spending an attempt (drain.lua)
--     cpu, peak     CPU ms and peak bytes of an attempt that took a second or more; cpu-before: of earlier attempts.
--                   A program has its peak however short it was
--     grown         `STARTED BYTES ` for each attempt after which the job got more memory, oldest first
--     for-slots     while `memory` equals it, that option does not lower the job's default limit
--     tries         the last 10 attempts without a result, newest first. Each is a line ATTEMPT OWNER STARTED FINISHED
--                   CODE STATUS CPU PEAK DETAIL SAID, then DETAIL bytes of the error and SAID bytes of the last output
--     errors, losses   counts so far; code, detail: of the last one; next: when a retrying job is due.
--                   The first line of detail is the cause; a second line, if any, is the detail that clients see
--     tail          the last lines of the program, if the last attempt ended without a result
--     exception     in base64, what a kept process answered when that attempt failed
--     raised, raised-cause   of a completed job: calls that raised an exception, and one of the exceptions
--     remarks       of a completed job: JSON members such as `lost` and `stderr`, each after a comma
--     files, files-bytes   the blob with the files that are kept beside the result. A group has the sum of the bytes
--     finished, type, bytes   time of the end; content type and size of the result; verified: JSON of its check
--     out           the result, if it has at most 64 bytes; blob: its name, if it is a blob
--     written       JSON of the output object, if the result is one; upload: its multipart upload (objects.lua)
--     spare         when the result was marked as fetched; fetched: when it was removed (fetched.lua);
--                   evicted: the shortage for which it was
--     ties          1: the job has blobs, parent, total, group, callback, delay, not_before, after or awaited, so
--                   transitions must call links.lua. GROUP_ONLY: it has only a group, so a batch can move it
--     delay, not_before   the earliest start, in seconds after `created` or as a time; not_before has the time in
--                   either case once the job is counted
--     after         ids of jobs and groups that must end first; after_any 1: in whatever state; result_of: those whose
--                   results are the input; waits: those that have not ended yet (in:ID then has the message)
--     awaited       1: other jobs wait for this job's end; groups have this field, too
--     callback-mark, callback-tries, callback-since   which end is being reported to the callback, how often so far,
--                   and since when; called: JSON, the outcome
--     input         1: in:ID exists
--     message       the packed message of a job whose input is in blobs, or of a `run` job without input. Other
--                   jobs have a spare copy (copies.lua)
--     alone         1: the next loss fails the job, so it runs alone on its worker (claim.lua)
--     unfit, blocked   of a job that a worker has passed on (unfit.lua)
--     watch         1: publish the end on millrace:ended
--     pulled        1: pull.lua returned the result before Redis lost data, and must not return it again
--     forgotten     1: a client deleted the record in the last two minutes
--   in:ID           the packed message of a job that is retrying, waits for others, has tiles, or has failed
--   kept            zset of ID|BYTES of failed jobs' in:ID, by expiry; kept:bytes is their sum
--   out:ID          a result of more than 64 bytes
--   idem:KEY        id of the job with this Idempotency-Key
--   work:request:ID   `DIGEST BLOB ..` of a job with such a key until it is accepted, 1 week: its digest and own blobs
--   work:repeated:ID  from release 0.5.0: the job's unconfirmed record has expired, and another job has its key
--   ix:KIND         zset of live jobs, so that a transition is one ZADD and a state is a range of scores.
--                   pending: `queued`, or the earliest start. in-progress: RUNNING + started.
--                   retrying: WAITING + next, or + the time when overdue.lua last put the job into the outbox
--   ix:run-POOL     the same for the jobs of a pool other than the default; work:pools is the set of those pools
--   jobs            zset of all counted jobs, by `created`. overdue.lua removes expired ones; jobs:round is its cursor
--   listed:KIND     zset for lists by state. An ended job has LISTED[state] + its score in `jobs`. A job that is
--                   pending again has that score alone, as its score in ix: is later; such an entry may be outdated
--   listed:raised   zset of the jobs that have `raised`, by their score in `jobs`
--   listed:handed-back   the same for the jobs that have had `handed-back`
--   count           hash STATE:KIND -> jobs, for accepted, completed, failed and cancelled; ix: counts the live states
--   done:KIND       zset of completed jobs that pull.lua has not returned, by `finished`
--   batch:KIND:KEY  the answer of one pull, kept 10 min for a repeated request
--   outbox          zset of ids by when they may be published; ob:ID is the packed message, outbox:bytes their sum
--   fetched         zset of jobs whose result was removed, by `finished`; they go first when memory is short
--   spent           zset of blobs that are no longer needed, by when they may be deleted
--   callbacks       zset of records (job:ID, set:ID) whose end must be reported, by when
--   quota:callback-pause:SENDER@HOST   exists while that host's Retry-After lasts
--   workers         zset of names by last beat; worker:NAME and slots:NAME are the beat's JSON, 5 s
--   work:returned   when a worker last ended a silence of all workers, 1 min (await_owner.lua)
--   work:drain:NAME exists if that worker must finish its jobs and exit, 1 day
--   slot-limits     hash SENDER -> slots that its jobs may use at a time, from the gateways' key file
--   running:SENDER  for a sender with a limit: hash ID -> slots of each claimed job, until its attempt ends or a
--                   count finds that it has; `wanted`: slots of the job that was refused last
--   begun:ID        a worker began this bundle after a redelivery, 5 min
--   hist            hash NAME|BUCKET -> samples; NAME|count for a plain counter
--   after:ID        zset of the jobs that wait for this job or group, 1 h
--   looks           zset of what tasks.lua must check, by time of entry: waiting jobs, and `after:ID` once ID has ended
--   leader          the gateway that runs overdue.lua, 3 s
--   deadlines       zset of jobs by deadline; a job that ends earlier stays until then
--   works           zset of background tasks by when any gateway may continue them; work:ID is a task's cursor
--   act:ID          hash, a bulk operation and its progress
--   pace            hash KIND|jobs, KIND|seconds: sums over recent runs, in which older runs weigh less
--   paused          hash KIND -> since when
--   environments    hash NAME -> JSON of the versions that a worker found in this environment
--   listeners       since when a client follows events, 60 s; `events` is then a stream of the jobs' new states
--
-- An owner's `born` may have `ended`: status, cpu, peak, said, cause, tail and exception of an attempt without a result,
-- or raised with cause, remarks, files and peak, of one with a result.
--
-- job:, out:, in: and idem: expire after 60 s while the job is unconfirmed, never while it is live, and after the
-- retention once it has ended. But idem: and work:request: outlast an unconfirmed record, whose message may still arrive.
-- needs.lua may keep an ended job for longer, but not its idem:.
local UNCONFIRMED_KEY_MS = '604800000'
local call = redis.call
local RUNNING, WAITING = 1e13, 2e13
local GROUP_ONLY = '2'
local SOON_MS = 1000 -- a pending job whose score in ix: is further ahead than this may not start yet
local BEAT_MS, LEADER_MS = 5000, 3000 -- the lifetimes of a heartbeat, and of the key `leader`
local LISTED = {completed = 1e13, failed = 2e13, cancelled = 3e13}
local scripts = {} -- by name; embed.cmake adds them

-- The library outlives a call, so all state of one call is in this table: `epoch`, the time, and what modules cache.
local this_call

-- Gives a script its `request`: the map that follows the epoch, and after that pairs of a name and a large value.
-- Turns its answer {word, name = value, ..} into a table that Redis can send.
local function with_names(script)
    return function(arguments)
        local request = arguments[2] and cmsgpack.unpack(arguments[2])
        for i = 3, #arguments, 2 do
            request[arguments[i]] = arguments[i + 1]
        end
        local answer = script(request)
        if type(answer) ~= 'table' then
            return answer
        end
        local word = answer[1]
        answer[1] = nil
        return {word, {map = answer}}
    end
end

-- Runs one call of a function.
local function serve(name, arguments)
    this_call = {epoch = arguments[1]}
    if name ~= 'boot' and call('GET', 'epoch') ~= this_call.epoch then
        return 'epoch'
    end
    return scripts[name](arguments)
end

-- Returns Redis' time in ms, and in microseconds.
local function clock()
    if not this_call.is_clock_stopped then
        local t = call('TIME')
        local seconds, us = t[1] + 0, t[2] + 0
        this_call.ms, this_call.us = seconds * 1000 + (us - us % 1000) / 1000, seconds * 1000000 + us
    end
    return this_call.ms, this_call.us
end

-- As clock(), but asks Redis only if this call has not yet.
local function now_ms()
    return this_call.ms or (clock())
end

local function is_end(state)
    return state == 'completed' or state == 'failed' or state == 'cancelled'
end

-- Returns the name of a job's work queue, which is also that of its index.
local function queue_of(kind, placed)
    return placed and placed ~= 'default' and kind .. '-' .. placed or kind
end

-- For a job with an Idempotency-Key whose record now lasts, so that a repeat of its submit finds that.
local function drop_request(id)
    call('DEL', 'work:request:' .. id)
end

-- Ignores errors: the right to a channel can be revoked at any time, which must not abort a script half way.
local function publish(channel, text)
    redis.pcall('PUBLISH', channel, text)
end
