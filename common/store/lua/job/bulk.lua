#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- bulk{id[, retention, verb, filter, is_dry, begun]}: a bulk operation on all jobs that match a filter (JSON, find.lua;
-- for the verb replace, its member `change` is what replace.lua takes). A verb starts it as the task `act:ID`
-- (tasks.lua), whose steps the caller runs, or else another gateway. A replay passes the original start time as
-- `begun`, so that a lost operation is repeated on the same jobs.
-- Returns ok{bulk: as in struct store_bulk}, or gone.
local HELD_MS = 5000 -- as in tasks.lua
local key = 'act:' .. request.id
local now = clock()
if request.verb and call('EXISTS', key) == 0 then
    call('HSET', key, 'verb', request.verb, 'filter', request.filter, 'dry', request.is_dry and '1' or '0', 'jobs', 0,
         'refused', 0, 'score', request.begun or 1e13, 'last', '')
    call('ZADD', 'works', now + HELD_MS, key)
    call('PEXPIRE', key, request.retention)
end
local verb, ended, jobs, refused, dry, reason, not_owner =
    unpack(call('HMGET', key, 'verb', 'ended', 'jobs', 'refused', 'dry', 'reason', 'not-owner'))
if not verb then
    return 'gone'
end
return {'ok', bulk = {map = {verb = verb, is_dry = dry == '1', has_ended = ended ~= false, jobs = tonumber(jobs),
                             refused = tonumber(refused), begun_ms = request.verb and now, reason = reason,
                             is_not_owner = reason and not_owner == '1'}}}
