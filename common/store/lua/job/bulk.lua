#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- bulk(epoch, id, retention[, verb, filter, is_dry[, begun]]): a bulk operation on all jobs that match a filter (JSON,
-- find.lua; for the verb replace, its member `change` is what replace.lua takes). A verb starts it as the task `act:ID`
-- (tasks.lua), whose steps the caller runs, or else another gateway. A replay passes the original start time, so that a
-- lost operation is repeated on the same jobs.
-- Returns ok, 1 if it has ended (else 0), jobs done, jobs refused, the verb, is_dry, the time if a verb was given, and
-- why a job has refused a change, if one has, followed by 1 if that is `not_owner`; or gone.
local HELD_MS = 5000 -- as in tasks.lua
local key = 'act:' .. ARGV[2]
local now = clock()
if ARGV[4] and call('EXISTS', key) == 0 then
    call('HSET', key, 'verb', ARGV[4], 'filter', ARGV[5], 'dry', ARGV[6], 'jobs', 0, 'refused', 0, 'score',
         ARGV[7] or 1e13, 'last', '')
    call('ZADD', 'works', now + HELD_MS, key)
    call('PEXPIRE', key, ARGV[3])
end
local a = call('HMGET', key, 'verb', 'ended', 'jobs', 'refused', 'dry', 'reason', 'not-owner')
return not a[1] and 'gone' or
    {'ok', a[2] and 1 or 0, tonumber(a[3]), tonumber(a[4]), a[1], tonumber(a[5]), ARGV[4] and now or 0, a[6] or nil,
     a[7] == '1' and 1 or nil}
