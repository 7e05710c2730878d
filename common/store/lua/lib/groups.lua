-- SPDX-License-Identifier: Apache-2.0
-- uses: needs rare
-- set.lua: put after group.lua wherever that is. The groups that clients make of jobs of any kind, their members.
-- A job in tiles may be a member, a tile is not. Keys and file names have 'set' for a group: released programs and
-- workers of others rely on these names.
-- groups() makes the functions when they are asked for.
--
-- Each script that moves a member moves it in its group as well: the same guards hold, so that
-- a replay counts nothing twice, and an end is appended once.
--
-- Keys
--   job:ID         also group, the group; again: a person has retried it after the group was cancelled;
--                  failed-as: the code under which its group counts it
--   set:ID         hash: name, created; closed and cancelled, by when; accepted completed failed
--                  cancelled-jobs, what is counted; last, the position of the last end;
--                  remade: lost once and made again by a member, so that nobody knows whether it
--                  was closed: it takes members, and has ended whenever none is live;
--                  incomplete: 1: it was lost, and closed since; members that had ended by then are not known;
--                  watch, await: 1: publish the next end, or that it has ended;
--                  callback and its fields, as a job has them;
--                  deleted: 1: a person has cancelled it;
--                  on-fail, after so many failed members it is cancelled; stopped: 1: it was, for that;
--                  began, finished, when the first member began to run and the last one ended; cpu, ms;
--                  oldest: `created` of its first member, if a gateway's clock put that before the group's id;
--                  error:CODE, how many failed so, and example:CODE, one of them
--   set-live:ID    zset of the members that have not ended, with the scores of ix:KIND
--   set-coming:ID  zset of those whose submit is under way, by when it must be over
--   groups         zset of all groups by created; some that have expired are among them
--   set-ends:ID    stream of the members in the order in which they ended, POSITION-0 id ID at SCORE;
--                  of more than a million the first are forgotten. SCORE: in `jobs`; version 2 does not write it
--   set-ends:ID:order   zset of the same members by SCORE, while a client reads them in that order (group_order.lua)
--
-- Positions ascend, also over a loss of data: in each epoch they begin beyond any that was
-- given before, as there are fewer ends than microseconds since the group was made.
--
-- TTL of set: and set-ends: (the others are empty, or of short life): none while members are
-- live; else the retention of a closed group, and of an open one a day at least since somebody
-- last came for it.
groups = function()
    local ENDS_MAX, OPEN_MS, COMING_MS = 1000000, 86400000, 60000
    local WALK_STEP = 500
    local t = {}
    groups = function()
        return t
    end

    -- Its time is read when members end, so that must be one.
    local function is_id(text)
        local digit = '[0-9a-f]'
        return type(text) == 'string' and #text == 36 and
            string.find(text, '^' .. string.rep(digit, 8) .. '%-' .. string.rep(digit, 4) .. '%-[0-9a-f-]+$') == 1
    end

    -- The time in its id, ms.
    local function time_of(group)
        return tonumber(string.sub(group, 1, 8) .. string.sub(group, 10, 13), 16)
    end

    local function has_submits(group)
        return call('ZCOUNT', 'set-coming:' .. group, '(' .. string.format('%.0f', (clock())), '+inf') > 0
    end

    -- Whether no member is live, or may be soon. Of a group that is closed: whether it has ended.
    local function is_empty(group)
        return call('ZCARD', 'set-live:' .. group) == 0 and not has_submits(group)
    end

    -- Lists it; again is the same. Sets of older programs are listed when something is done for them.
    local function enlist(group)
        call('ZADD', 'groups', 'NX', call('HGET', 'set:' .. group, 'created'), group)
    end

    -- Looks at a few groups anywhere in the list, and takes those out that have expired. Done with each that is made, it
    -- keeps the list at less than twice the groups that exist.
    local function trim()
        local _, dice = clock()
        local from = dice % math.max(1, call('ZCARD', 'groups'))
        for _, group in ipairs(call('ZRANGE', 'groups', from, from + 2)) do
            if call('EXISTS', 'set:' .. group) == 0 then
                call('ZREM', 'groups', group)
            end
        end
    end

    -- Keeps it for so long (ms); not shorter than it is kept anyway.
    local function keep(group, ms)
        call('PEXPIRE', 'set:' .. group, ms, 'GT')
        call('PEXPIRE', 'set-ends:' .. group, ms, 'GT')
        local expires = call('HGET', 'set:' .. group, 'expires') -- counts again when nobody needs the group
        if expires then
            call('HSET', 'set:' .. group, 'expires', math.max(expires, clock() + ms))
        end
    end

    -- It has no live members: keeps it for a while yet.
    local function let_go(group, is_closed, retention)
        local ms = is_closed and retention or math.max(retention, OPEN_MS)
        enlist(group)
        call('PEXPIRE', 'set:' .. group, ms)
        call('PEXPIRE', 'set-ends:' .. group, ms)
        call('HDEL', 'set:' .. group, 'expires')
        needs().keep_group(group)
    end

    -- Somebody came for it: while it is open it is kept for him.
    function t.touch(group, retention)
        if call('HEXISTS', 'set:' .. group, 'closed') == 0 then
            keep(group, math.max(retention, OPEN_MS))
        end
    end

    -- Returns its `last`: of a stream that outlived its group, as XADD takes no lower position and would fail.
    local function remake(group)
        local top = call('XREVRANGE', 'set-ends:' .. group, '+', '-', 'COUNT', 1)[1]
        local last = top and string.match(top[1], '^%d+') or '0'
        call('HSET', 'set:' .. group, 'name', '', 'created', (clock()), 'remade', 1, 'last', last)
        enlist(group)
        return last
    end

    function t.state(group)
        local s = call('HMGET', 'set:' .. group, 'created', 'closed', 'remade')
        if (s[2] or s[3]) and is_empty(group) then
            return 'ended'
        end
        return s[1] and (s[2] and 'closed' or 'open')
    end

    -- Whether it may have had members of which nothing is known any more.
    function t.is_incomplete(group)
        local s = call('HMGET', 'set:' .. group, 'remade', 'incomplete')
        return s[1] or s[2]
    end

    -- Makes it, open, under this name; again is the same. callback: the URL that is told when it has ended, or ''.
    -- on_fail: after so many failed members it is cancelled; nil or '0': it goes on.
    function t.make(group, name, retention, callback, on_fail)
        trim()
        if on_fail and on_fail ~= '0' then
            call('HSET', 'set:' .. group, 'on-fail', on_fail)
        end
        call('HSETNX', 'set:' .. group, 'created', (clock()))
        call('HSET', 'set:' .. group, 'name', name)
        if callback ~= '' then
            call('HSET', 'set:' .. group, 'callback', callback)
        end
        call('HDEL', 'set:' .. group, 'remade', 'incomplete')
        if is_empty(group) then
            let_go(group, false, retention)
        end
    end

    -- ---- members ------------------------------------------------------------

    -- A submit begins. Answers why it may not; nil when it may.
    function t.refuses(group)
        local s = call('HMGET', 'set:' .. group, 'created', 'closed')
        return not s[1] and 'no-group' or s[2] and 'closed' or nil
    end

    -- The submits of these have begun: the group has not ended before they are over. created: of the oldest.
    function t.expect(group, ids, created)
        if created < time_of(group) then
            call('HSET', 'set:' .. group, 'oldest', math.min(created, call('HGET', 'set:' .. group, 'oldest') or created))
        end
        local key, now, entries = 'set-coming:' .. group, (clock()), {}
        local till = string.format('%d', now + COMING_MS)
        for i, id in ipairs(ids) do
            entries[2 * i - 1], entries[2 * i] = till, id
        end
        call('ZREMRANGEBYSCORE', key, '-inf', now) -- those that came to nothing
        call('ZADD', key, unpack(entries))
        call('PEXPIRE', key, COMING_MS)
        keep(group, 2 * COMING_MS)
    end

    -- These members count from now on.
    function t.count_all(group, ids)
        call('HINCRBY', 'set:' .. group, 'accepted', #ids)
        call('ZREM', 'set-coming:' .. group, unpack(ids))
    end

    -- The same of one job, if it is a member.
    function t.count_in(id)
        local group = call('HGET', 'job:' .. id, 'group')
        if group then
            t.count_all(group, {id})
        end
    end

    -- The same of a record that was lost. Anybody may have written the message. Returns its `ties`.
    function t.count_again(id, group)
        if not is_id(group) then
            return
        end
        call('HSET', 'job:' .. id, 'ties', 1, 'group', group)
        if call('EXISTS', 'set:' .. group) == 0 then
            remake(group)
        end
        t.count_in(id)
        return '1'
    end

    -- Live members have these scores in ix: from now on. entries: score, id, ..
    function t.place_all(group, entries)
        if call('ZADD', 'set-live:' .. group, unpack(entries)) > 0 then
            if call('EXISTS', 'set:' .. group) == 0 then
                remake(group)
            end
            call('PERSIST', 'set:' .. group)
            call('PERSIST', 'set-ends:' .. group)
        end
    end

    -- The same of one job, if it is a member.
    function t.place(id, score)
        local group = call('HGET', 'job:' .. id, 'group')
        if group then
            t.place_all(group, {score, id})
        end
    end

    -- ---- members in the order of their submits --------------------------------
    -- No index has that order but the list of all jobs, so that only those pay for it who ask. A cursor is the score and
    -- id of the last job that was looked at, and how many members were seen.

    function t.can_grow(group)
        return t.state(group) == 'open' or has_submits(group)
    end

    -- The score in `jobs` of a member, also when it has left that list. noted: the score in its entry of set-ends:.
    -- Without either, the time in an id of version 7 is as good; other ids have none.
    function t.score_of(id, noted)
        return noted or call('ZSCORE', 'jobs', id) or is_id(id) and string.sub(id, 15, 15) == '7' and time_of(id) or 0
    end

    -- Up to WALK_STEP entries {score, id} of a sorted set behind this one, and whether it has no more.
    local function entries_after(set, score, id)
        local rank, entries = rare().rank_after(set, score, id), {}
        local range = call('ZRANGE', set, rank, rank + WALK_STEP - 1, 'WITHSCORES')
        for i = 1, #range, 2 do
            entries[#entries + 1] = {tonumber(range[i + 1]), range[i]}
        end
        return entries, #entries < WALK_STEP
    end

    local function is_before(a, b)
        return a and (not b or a[1] < b[1] or a[1] == b[1] and a[2] < b[2])
    end

    -- One step from the cursor on ('' at first). Calls take(id, state) for each member, and stops before one for which
    -- that returns false. Returns the next cursor, whether that was all, and how many members were seen so far.
    -- order: a sorted set with the ended members, or nil. Those without a record are then taken, too, as `expired`.
    function t.walk(group, cursor, take, order)
        local s = call('HMGET', 'set:' .. group, 'accepted', 'oldest')
        local score, last, seen = string.match(cursor, '^(%S+) (%S+) (%d+)$')
        local first = tonumber(s[2]) or time_of(group)
        local is_early = not score or tonumber(score) < first
        local jobs, are_all_jobs = entries_after('jobs', is_early and first or score, is_early and '' or last)
        local ended, are_all_ended = {}, true
        if order then
            ended, are_all_ended = entries_after(order, score or 0, last or '')
        end
        local j, e, passed = 1, 1, nil
        seen = tonumber(seen or 0)
        while (jobs[j] or ended[e]) and (jobs[j] or are_all_jobs) and (ended[e] or are_all_ended) do
            local is_listed, has_ended = not is_before(ended[e], jobs[j]), not is_before(jobs[j], ended[e])
            local entry = is_listed and jobs[j] or ended[e]
            local r = call('HMGET', 'job:' .. entry[2], 'group', 'state')
            local state = r[1] == group and r[2] or has_ended and 'expired'
            if state and not take(entry[2], state) then
                break
            end
            j, e = j + (is_listed and 1 or 0), e + (has_ended and 1 or 0)
            seen, passed = seen + (state and 1 or 0), entry
        end
        cursor = passed and string.format('%.0f %s %d', passed[1], passed[2], seen) or cursor
        local is_over = are_all_jobs and are_all_ended and not jobs[j] and not ended[e]
        return cursor, is_over or seen >= tonumber(s[1] or 0), seen
    end

    -- ---- the summary --------------------------------------------------------

    -- A member has ended. Returns when it started, if it did, and when it ended.
    local function sum_up(key, id, state)
        local j = call('HMGET', 'job:' .. id, 'started', 'finished', 'cpu', 'cpu-before', 'code')
        local cpu = (tonumber(j[3]) or 0) + (tonumber(j[4]) or 0)
        if cpu > 0 then
            call('HINCRBY', key, 'cpu', cpu)
        end
        if state == 'failed' then
            local code = j[5] or 'lost'
            call('HINCRBY', key, 'error:' .. code, 1)
            call('HSETNX', key, 'example:' .. code, id)
            call('HSET', 'job:' .. id, 'failed-as', code)
        end
        return j[1], j[2] or (clock())
    end

    -- A failed member is to run again.
    local function take_back(key, id)
        local code = call('HGET', 'job:' .. id, 'failed-as')
        if not code or call('HEXISTS', key, 'error:' .. code) == 0 then
            return
        end
        if call('HINCRBY', key, 'error:' .. code, -1) <= 0 then
            call('HDEL', key, 'error:' .. code)
        end
        if call('HGET', key, 'example:' .. code) == id then
            call('HDEL', key, 'example:' .. code)
        end
        call('HDEL', 'job:' .. id, 'failed-as')
    end

    -- JSON: how the members failed, the most frequent way first.
    local function errors_of(fields)
        local list = {}
        for name, count in pairs(fields) do
            local code = string.match(name, '^error:(.*)')
            if code then
                list[#list + 1] = {code = code, count = tonumber(count), example = fields['example:' .. code]}
            end
        end
        table.sort(list, function(a, b)
            return a.count > b.count or a.count == b.count and a.code < b.code
        end)
        return #list > 0 and cjson.encode(list) or '[]'
    end

    -- A failed member lives again. A group that was forgotten before it has never counted it.
    function t.revive(id, is_by_person)
        local group = call('HGET', 'job:' .. id, 'group')
        if group then
            take_back('set:' .. group, id)
            if call('HINCRBY', 'set:' .. group, 'failed', -1) < 0 then
                call('HINCRBY', 'set:' .. group, 'failed', 1)
                call('HINCRBY', 'set:' .. group, 'accepted', 1)
            end
            if is_by_person and call('HEXISTS', 'set:' .. group, 'cancelled') == 1 then
                call('HSET', 'job:' .. id, 'again', 1)
            end
        end
    end

    -- Whether it has to end because its group was cancelled.
    function t.is_cancelled(group, is_again)
        return not is_again and call('HEXISTS', 'set:' .. group, 'cancelled') == 1
    end

    -- Tells who waits for the next end, or for the last; also jobs.
    local function tell(group, watch, await, has_ended)
        if watch or await and has_ended then
            call('HDEL', 'set:' .. group, 'watch', 'await')
            publish('millrace:group', group)
        end
        if has_ended and call('HDEL', 'set:' .. group, 'awaited') == 1 then
            rare().want_look('after:' .. group)
        end
    end

    -- Enough members have failed: the others are cancelled in steps (work.lua), or when they are met before.
    local function stop(group, key)
        local now = (clock())
        call('HSETNX', key, 'closed', now)
        call('HSET', key, 'cancelled', now, 'stopped', 1)
        call('ZADD', 'works', now, 'cancel:' .. group)
    end

    -- Appends these members to the stream of ends. Returns the position of the last one.
    local function append_ends(group, ids, last)
        local born_us = (time_of(group) + 1) * 1000
        local key, before, format = 'set-ends:' .. group, math.max(tonumber(last) or 0, ARGV[1] - born_us), string.format
        local scores = call('ZMSCORE', 'jobs', unpack(ids))
        for i = 1, #ids - 1 do
            call('XADD', key, format('%d-0', before + i), 'id', ids[i], 'at', scores[i] or 0)
        end
        call('XADD', key, 'MAXLEN', '~', ENDS_MAX, format('%d-0', before + #ids), 'id', ids[#ids], 'at', scores[#ids] or 0)
        return format('%d', before + #ids)
    end

    -- These members, which count, have ended in this state. started: false if they never ran.
    function t.end_all(group, ids, state, retention, started, finished)
        local key, live = 'set:' .. group, 'set-live:' .. group
        call('ZREM', live, unpack(ids))
        local s = call('HMGET', key, 'last', 'watch', 'await', 'closed', 'remade', 'created', 'callback', 'began',
                       'on-fail', 'cancelled')
        if not s[6] then
            s[1] = remake(group)
        end
        local count = call('HINCRBY', key, state == 'cancelled' and 'cancelled-jobs' or state, #ids)
        call('HSET', key, 'last', append_ends(group, ids, s[1]), 'finished', finished)
        if call('EXISTS', 'blob:result-' .. group) == 1 then
            call('HSET', key, 'members-kept', 1) -- a group that was lost may come back after the job that needs it
            for _, id in ipairs(ids) do
                needs().keep_job(id)
            end
        end
        if started and (not s[8] or tonumber(started) < tonumber(s[8])) then
            call('HSET', key, 'began', started)
        end
        if state == 'failed' and s[9] and count >= tonumber(s[9]) and not s[10] then
            stop(group, key)
            s[4] = '1'
        end
        local is_last = call('ZCARD', live) == 0
        if is_last then
            let_go(group, s[4], retention)
        end
        tell(group, s[2], s[3], is_last and (s[4] or s[5]) and is_empty(group))
        if s[7] and s[4] and is_last then
            rare().call_back('set:' .. group)
        end
    end

    -- A member has ended.
    function t.ended(group, id, from, state, retention)
        if from == 'unconfirmed' then
            t.count_all(group, {id})
        end
        t.end_all(group, {id}, state, retention, sum_up('set:' .. group, id, state))
    end

    -- ---- the group as a whole -------------------------------------------------------

    -- No further members; cancelled: those that are live end as well, when they are met. `made`: it was so in an
    -- older epoch, and is made again where it was lost.
    function t.close(group, is_cancelled, retention, made)
        local key, now = 'set:' .. group, (clock())
        if call('HEXISTS', key, 'created') == 0 then
            if not made then
                return false
            end
            t.make(group, '', retention, '')
            call('HSET', key, 'incomplete', 1)
        end
        local is_first = call('HSETNX', key, 'closed', now) == 1
        if call('HDEL', key, 'remade') == 1 then
            call('HSET', key, 'incomplete', 1)
        end
        if is_cancelled then
            call('HSETNX', key, 'cancelled', now)
            call('HSET', key, 'deleted', 1)
        end
        local s = call('HMGET', key, 'watch', 'await', 'callback')
        if call('ZCARD', 'set-live:' .. group) == 0 then
            let_go(group, true, retention)
            if s[3] and is_first then -- else it was told of the end, or is about to be
                rare().call_back(key)
            end
        end
        tell(group, s[1], s[2], is_empty(group))
        return true
    end

    -- What clients see of it: state, name, created, accepted, pending, in-progress, retrying, completed, failed,
    -- cancelled, ends, callback, called, on-fail, stopped, began, finished, cpu, errors (JSON), incomplete; behind `answer`.
    -- retention: somebody came for it; nil: for the list alone.
    function t.view(group, answer, retention)
        local s, all, live = {}, call('HGETALL', 'set:' .. group), 'set-live:' .. group
        for i = 1, #all, 2 do
            s[all[i]] = all[i + 1]
        end
        if retention then
            t.touch(group, retention)
            enlist(group)
        end
        for _, value in ipairs({
            t.state(group), s.name, s.created, s.accepted or '0', call('ZCOUNT', live, '-inf', '(' .. RUNNING),
            call('ZCOUNT', live, RUNNING, '(' .. WAITING), call('ZCOUNT', live, WAITING, '+inf'), s.completed or '0',
            s.failed or '0', s['cancelled-jobs'] or '0', call('XLEN', 'set-ends:' .. group), s.callback or '',
            s.called or '', s['on-fail'] or '0', s.stopped or '0', s.began or '0', s.finished or '0', s.cpu or '0', errors_of(s),
            t.is_incomplete(group) or '0',
        }) do
            answer[#answer + 1] = value
        end
        return answer
    end

    -- ---- a job or a group ----

    -- Why no job may come after these jobs and groups; nil: it may. An open group could get a job that waits for this one,
    -- and then none of them would ever start.
    function t.refuses_after(ids)
        for id in string.gmatch(ids, '[^,]+') do
            local state = call('HGET', 'job:' .. id, 'state')
            local set = (not state or state == 'unconfirmed') and (t.state(id) or 'none')
            if set == 'none' or set == 'open' then
                return set == 'none' and 'no-other' or 'open-other'
            end
        end
    end

    -- Which end of this record its URL is to be told of; nil where there is none, and then whether there may be one of
    -- which no script hears: the last submit into a closed set came to nothing.
    function t.end_mark(key)
        local r = call('HMGET', key, 'callback', 'state', 'finished', 'closed', 'last')
        local set = string.match(key, '^set:(.*)')
        if not r[1] then
            return nil
        elseif not set then
            return is_end(r[2]) and r[3] or nil
        elseif t.state(set) == 'ended' then
            return r[5] or '0'
        end
        return nil, r[4] and call('ZCARD', 'set-live:' .. set) == 0
    end

    return t
end
