-- SPDX-License-Identifier: Apache-2.0
-- lib.lua: put in front of every script but boot, behind its shebang line; rare.lua,
-- group.lua and set.lua come behind it in those that move a job.
--
-- Keys. Times are ms since 1970 by Redis TIME, if not said otherwise.
--   settling        for a moment after a restart or failover: clients repeat what may have been lost
--   epoch, run_id   of boot.lua; decimal text, microseconds; the process id text of Redis
--   job:ID          hash, the record. Present from create on:
--                   state     unconfirmed pending in-progress retrying completed failed cancelled
--                   kind, created (of the producer's clock), max (attempts it may spend on errors)
--                   deadline  it must have started by then; absent: none
--                   label     and other options that every job takes (common/job/job_options.def); absent without
--                   sender    name of the key that sent it; absent without
--                   params0 to params9   pieces of JSON, to be shown; only of records that create.lua has made
--                   idem, digest   Idempotency-Key, SHA-256 of the request; absent without a key
--                   queued    became pending again (drain, retry); absent: when it was created
--                   fence, copy, owner, started, lease (held until), attempt   of the last claim
--                   turn      of a job that a bundle has completed: which bundle of its owner that was
--                   away      1: the owner has lost its delivery and computes on
--                   progress  0 to 1
--                   mark, marked   from where it can go on: 64 bytes and a number, how far that is; of the kind's own
--                   marker, marked_at   which claim (its fence) has noted that, and when
--                   resumed   marked_at of the one with which the last claim went on; absent: it began at the beginning
--                   cpu, peak   ms of CPU and bytes of memory that the attempt has used, if it took a second
--                   tries     how attempts ended that brought no result, the last one first, 10 at most; of each a line
--                             ATTEMPT OWNER STARTED FINISHED CODE STATUS CPU PEAK DETAIL SAID, and so many bytes as
--                             the last two tell: the beginning of the error, the last lines that the program printed
--                   cpu-before  ms of CPU of the attempts that brought no result
--                   errors, losses   so far; next: due again (retrying)
--                   code, detail     of the last error or loss
--                   finished, type, bytes   of the end and of the result
--                   out       the result, when it is small enough for the compact form of a hash
--                   blob      name of the blob that is the result; then there is no out, no out:ID
--                   fetched   when somebody had the result and it was discarded: get has none any more
--                   spare     when the result was marked as fetched; it may go at any time (fetched.lua)
--                   verified  JSON of the check that the result stood
--                   ties      1: there is a blobs, parent, total, group, callback, delay, not_before, after or awaited:
--                             the job concerns group.lua, set.lua, or what rare.lua has of the waiting room;
--                             GROUP_ONLY: of these it has a group and no more, so a bundle can move it with others
--                   delay, not_before   seconds behind `created`, or ms, as its client said it; from when the job counts
--                             on not_before has the time, whichever it was
--                   after     ids of jobs and groups; after_any 1: however they end; result_of: whose results are its
--                             input; waits: those that it still waits for, and then in:ID has its message
--                   awaited   1, also of a group: others wait for its end
--                   callback-mark, callback-tries, callback-since   which end its callback is being told of, how often
--                             and since when; called: JSON, what came of that
--                   input     1: in:ID is kept
--                   message   packed, of a job whose input is in blobs: enough to publish it again
--                   sent      how often its message was lost and published again
--                   watch     1: publish the end on millrace:ended
--                   pulled    1: was handed out before a Redis loss, not again
--                   forgotten 1: the record was deleted on demand, two minutes ago at most
--                   A hash without state is no record, only such a mark.
--   in:ID           packed message (docs/reference/protocol.md) while retrying, while it waits for others, or while failed and
--                   within the bound
--   kept            zset of ID|BYTES of the failed jobs' in:, by the time it expires; kept:bytes their sum
--   out:ID          result bytes of a completed job, when they are more than 64
--   idem:KEY        id of the job made under this Idempotency-Key
--   ix:KIND         zset of the ids that are counted and have not ended: pending by queued (or when they may start),
--                   in-progress by RUNNING + started, retrying by WAITING + next (or + the time
--                   when `overdue` last put it into the outbox). One set, so that a move is one
--                   ZADD and each state a range of scores
--   jobs            zset of all ids that are or were counted, by created; those whose record has
--                   expired leave it at the next round of `overdue`, which has come to jobs:round
--   listed:KIND     zset by state and the score in `jobs`, so that a list of one state is a range of it: the ended
--                   jobs by LISTED[state] + score, and by the score alone those that came back to pending, as
--                   their score in ix: is a later one. May also have jobs that were pending again and are no longer
--   unlisted        hash STATE:KIND -> ended jobs that `count` has and listed: has not, since their record has
--                   expired. Programs of version 1 know neither, so the difference of `count` and listed: is
--                   another one after they have ended or retried a job: then `list` does without this index until
--                   `work` has mended it
--   count           hash STATE:KIND -> jobs, for accepted completed failed cancelled; the other
--                   states are counted by their index
--   done:KIND       zset of completed ids by finished, to be handed out by pull
--   batch:KIND:KEY  one pull's answer, kept 10 min to be repeated
--   outbox          zset of ids by the time they may be published; ob:ID packed message;
--                   outbox:bytes their sum
--   fetched         zset of completed ids whose result was discarded, by finished: the first to go where memory is short
--   spent           zset of names of blobs that nobody needs any more, by the time they may be removed
--   callbacks       zset of records (job:ID, set:ID) whose end is to be told to their callback, by when
--   quota:callback-pause:SENDER@HOST  exists while that host's Retry-After lasts
--   workers         zset of names by last beat; worker:NAME JSON, 5 s; slots:NAME JSON, what its slots run, 5 s
--   readers:KIND    a living worker takes the bundles of this kind, 5 s
--   lane-readers:KIND   zset of the workers that serve lanes by last word, 5 s; lanes:KIND hash, both of lanes.lua
--   slot-limits     hash SENDER -> slots that his jobs may have at a time, as the gateways' key file says
--   running:SENDER  hash of one who has a limit: ID -> slots of each job claimed, until a later claim finds that it is over;
--                   wanted: slots of the job that was refused last
--   begun:ID        the bundle ID was delivered again, and then begun, 5 min
--   hist            hash NAME|BUCKET -> samples; NAME|count of a plain counter
--   after:ID        zset of the jobs that wait for the end of this job or group, an hour
--   looks           zset of what work.lua is to look at: waiting jobs, and `after:ID` where ID has ended, by when that was
--                   noted. Whoever waits for nobody any more is published by way of the outbox
--   leader          who does overdue, 3 s
--   deadlines       zset of jobs with a deadline, by that; those that ended before stay in it until then
--   works           zset of the long works of work.lua by the time from which on any gateway goes on with them
--   pace            hash KIND|jobs, KIND|seconds: of the last runs, older ones weighing less
--   paused          hash KIND -> since when none of its jobs begins to run
--   act:ID          hash of act.lua: what is done with many jobs, and how far that has come
--   work:ID         hash of one that is under way: how far it has come
--   environments    hash NAME -> JSON of the versions that a worker has found of it, for programs that clients send
--   listeners       since when somebody follows the fleet, 60 s; then events is a stream of the jobs' new states
--   history:STEP    stream of history_note.lua: how the fleet was
--
-- TTL: 60 s while unconfirmed; none while counted and not ended; the retention
-- from the end on, for job:, out:, in: and idem: alike.
--
-- ARGV[1] is the caller's epoch. Answers: a word, or an array that starts with it.
-- `born` arguments are JSON: what a lost record is made of again.
local call = redis.call
local fetched, find, groups, links, needs, rare, tiles, transition -- of those files; made when asked for, so that most calls do not pay for them
local RUNNING, WAITING = 1e13, 2e13
local GROUP_ONLY = '2'
local SOON_MS = 1000 -- jobs that are pending and further ahead in ix: may not start yet
local LISTED = {completed = 1e13, failed = 2e13, cancelled = 3e13}
if call('GET', 'epoch') ~= ARGV[1] then
    return 'epoch'
end

local function clock()
    local t = call('TIME')
    return t[1] * 1000 + math.floor(t[2] / 1000), t[1] * 1000000 + t[2]
end

local function is_end(state)
    return state == 'completed' or state == 'failed' or state == 'cancelled'
end

-- The slots of a sender who has a limit: all, here (of claims whose owner begins with `worker`), wanted, by_id; over: ids that
-- run no more. The records say it, so that no way in which an attempt ends can leave a slot taken.
local function slots_taken(sender, now, worker)
    local taken, fields = {all = 0, here = 0, wanted = 1, by_id = {}, over = {}}, call('HGETALL', 'running:' .. sender)
    for i = 1, #fields, 2 do
        local r, slots = call('HMGET', 'job:' .. fields[i], 'state', 'owner', 'lease'), tonumber(fields[i + 1])
        if fields[i] == 'wanted' then
            taken.wanted = slots
        elseif r[1] ~= 'in-progress' or not r[2] then
            table.insert(taken.over, fields[i])
        elseif (tonumber(r[3]) or 0) > now then
            taken.all, taken.by_id[fields[i]] = taken.all + slots, slots
            taken.here = taken.here + (worker and string.sub(r[2], 1, #worker) == worker and slots or 0)
        end
    end
    return taken
end

-- Tells whoever listens. Of what a script does this may be refused at any time: a right to a channel is taken away, not
-- one to a key. What was written before must not stay a half.
local function publish(channel, text)
    redis.pcall('PUBLISH', channel, text)
end
