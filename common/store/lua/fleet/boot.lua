#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- boot(run_id, known, fence): returns the epoch of this data set in this Redis process. Every client calls it first on a
-- connection. known: the caller's last epoch, or ''.
-- A new process may have lost the last seconds of data, and an empty one has lost everything: both start a new epoch.
-- Only this script is called without the epoch.
-- Data of another format is refused, with the code NEWFORMAT or OLDFORMAT. With fence 1, older programs are fenced out
-- instead; TAKEOVER then means to call again soon.
--
-- Redis does not roll back a script that fails on a missing permission. So a user that lacks any permission of the
-- scripts is refused here, with the ACL rules to add.
local KEYS_USED = 'act: after: batch: begun: blob: callbacks count deadlines done: environments epoch events ' ..
    'fetched group: groups hist history: idem: in: ix: job: jobs jobs:round joins kept kept:bytes lane-readers: ' ..
    'lanes: leader listed: listeners looks ob: open: out: outbox outbox:bytes pace paused run_id running: ' ..
    'schedule:changes schedule:needs ' ..
    'said schedule: schedules said-kept: said: said:bytes sealed: set-coming: set-ends: set-live: set: settling ' ..
    'slot-limits slots: spent unlisted work: account: account:added: quota: quota:kept: quota:owners work:audit ' ..
    'quota:bytes: quota:waiting: work:cancel: work:found work:list work:takeover worker: workers works ' ..
    'work:spares work:spares:sizes work:spares:sums work:spares:fresh work:spares:batches work:lengths work:gaps:blobs ' ..
    'work:enqueued: work:enqueued-was: work:lost: work:repeated: work:request: ' ..
    'work:removed: work:removed-created work:removed-watch: work:resubmitted ' ..
    'work:evicted work:evicted:senders work:evicted:state work:pulled ' ..
    'work:unfetched work:unfetched:due work:surplus work:surplus:bytes work:surplus:in: blob:rerun- ' ..
    'group:idem: blob:result- work:needed work:needed: work:uploads listed:raised history:hist: work:backlog: ' ..
    'listed:handed-back work:length: work:ended: work:gaps work:drain: work:gateways work:pools ' ..
    'work:declared: work:environments: work:returned ' ..
    'work:offers work:offer: work:offered-since work:unfit: work:seek: work:census: work:lacks: ' ..
    'work:stale: work:slots: work:census:entries work:census:seen work:census:vanished work:size: work:unserved:'
local COMMANDS = 'COPY DECRBY DEL EXISTS GET HDEL HEXISTS HGET HGETALL HINCRBY HINCRBYFLOAT HKEYS HLEN HMGET HSET ' ..
    'HSETNX HSTRLEN INCRBY MSET PERSIST PEXPIRE PEXPIREAT PTTL SADD SCAN SCARD SET SMEMBERS SREM STRLEN TIME XADD ' ..
    'XLEN XRANGE XREVRANGE ZADD ZCARD ZCOUNT ZMSCORE ZRANGE ZRANGEBYSCORE ZRANK ZREM ZREMRANGEBYRANK ' ..
    'ZREMRANGEBYSCORE ZREVRANGE ZREVRANK ZSCAN ZSCORE'
-- Time for every client to reconnect and replay: up to 4 s to notice a dead connection, and 2 s to retry (store.c).
local SETTLING_MS = 7000 -- also in store.h, schedule.lua and rewind.lua
local GAPS_MAX, GAPS_KEPT_MS = 5, 86400000
local HISTORY_MS = 10000 -- the id of an entry of history:10 is up to this much older than the entry
local CHANNELS = 'millrace:ended millrace:group millrace:outbox'

local function may(...)
    local is_known, is_allowed = pcall(redis.acl_check_cmd, ...)
    return is_known and is_allowed
end

-- Redis 8.6.2 and Debian 13's 8.0 raise an error unless the number of arguments fits the command. Three come first:
-- older versions do not check the number, and may read past the end of too few arguments.
local function may_use(command)
    local arguments = {'job:', 'job:', 'job:', 'job:'}
    for _, count in ipairs({3, 2, 1, 4, 0}) do
        local is_known, is_allowed = pcall(redis.acl_check_cmd, command, unpack(arguments, 1, count))
        if is_known then
            return is_allowed
        end
    end
    return false
end

-- Returns the missing rules for ACL SETUSER, or ''.
local function lacking()
    for key in string.gmatch(KEYS_USED, '%S+') do
        if not may('INCRBY', key, 1) then
            return ' ~* +incrby'
        end
    end
    local rules = ''
    for command in string.gmatch(COMMANDS, '%S+') do
        if not may_use(command) then
            rules = rules .. ' +' .. string.lower(command)
        end
    end
    for channel in string.gmatch(CHANNELS, '%S+') do
        if not may('PUBLISH', channel, '') then
            return rules .. ' +publish &millrace:*'
        end
    end
    return rules
end

local function ms_of(epoch)
    return math.floor((tonumber(epoch) or 0) / 1000)
end

-- Returns the time of the last entry of history:10 up to this id, or 0. The data set has all writes before that entry.
local function last_history(id)
    local top = redis.call('XREVRANGE', 'history:10', id, '-', 'COUNT', 1)[1]
    return top and tonumber(string.match(top[1], '^%d+')) or 0
end

-- Records for the audit that writes between these times may be missing, unless a gap with this end is known.
local function add_gap(from, to)
    local gaps = {}
    for _, gap in ipairs(cjson.decode(redis.call('GET', 'work:gaps') or '[]')) do
        if gap[2] == to then
            return
        elseif gap[2] >= from then
            from = math.min(from, gap[1])
        elseif gap[2] > to - GAPS_KEPT_MS then
            gaps[#gaps + 1] = gap
        end
    end
    gaps[#gaps + 1] = {math.min(from, to), to}
    if #gaps > GAPS_MAX then
        local oldest = table.remove(gaps, 1)
        gaps[1][1] = oldest[1]
    end
    redis.call('SET', 'work:gaps', cjson.encode(gaps), 'PX', GAPS_KEPT_MS)
end

local rules = lacking()
if rules ~= '' then
    return redis.error_reply('NOPERM this Redis user lacks rights that jobs need: ACL SETUSER its-name' .. rules)
end
local format, run_id = formats.stored()
local old, known = call('GET', 'epoch'), ARGV[2] ~= '' and ARGV[2]
local is_older = format and format < formats.CURRENT
local function refusal(code, remedy)
    return redis.error_reply(string.format('%s Redis has data of format %d, and this program needs format %d. %s', code,
                                           format, formats.CURRENT, remedy))
end
if format and format > formats.CURRENT then
    return refusal('NEWFORMAT', 'Upgrade it, or restore a backup from before the upgrade')
elseif is_older and ARGV[3] ~= '1' then
    return refusal('OLDFORMAT', 'It waits until a gateway of its release has migrated the data')
elseif is_older and not formats.pause_workers() then
    return refusal('TAKEOVER', 'It migrates the data when the older workers have paused')
end

local is_same_process = old and run_id == ARGV[1]
if is_same_process and not is_older then
    if known and ms_of(known) < ms_of(old) then -- a program that began on an empty Redis has recorded no gap
        add_gap(last_history(ms_of(old) - HISTORY_MS), ms_of(old))
    end
    return old
end
local epoch = string.format('%.0f', math.max((tonumber(old) or 0) + 1, (select(2, clock()))))
if is_older then
    formats.fence(epoch)
elseif not old then
    call('DEL', 'run_id')
end
call('SET', 'epoch', epoch)
call('HSET', 'run_id', 'id', ARGV[1], 'format', formats.CURRENT)
if is_same_process then -- the fence loses no write
    return epoch
end
if old then
    call('SET', 'settling', 1, 'PX', SETTLING_MS)
    migration.repeat_step()
end
if old or known then
    add_gap(math.max(ms_of(old), last_history('+')), ms_of(epoch))
end
return epoch
