-- SPDX-License-Identifier: Apache-2.0
-- uses: needs_ties removed
-- rare.lua - helpers that a job's common path does not need: kept inputs, pools, job lists, attempt history, delayed
-- starts, the outbox.
rare = function()
    local LATEST = RUNNING - 1 -- the start time of a job that waits for others
    local TRIES_MAX, TRY_DETAIL_BYTES = 10, 200
    local t = {}
    rare = function()
        return t
    end

    -- ---- sorted sets ----

    -- Counts the entries before this score and id, which need not be in the set.
    function t.count_before(set, score, id)
        local low = call('ZCOUNT', set, '-inf', string.format('(%.0f', score))
        local high = call('ZCOUNT', set, '-inf', score)
        while low < high do
            local middle = math.floor((low + high) / 2)
            if call('ZRANGE', set, middle, middle)[1] < id then
                low = middle + 1
            else
                high = middle
            end
        end
        return low
    end

    -- Returns the rank of the first entry after this score and id, which need not be in the set; 0 without an id.
    function t.rank_after(set, score, id)
        local rank = id and t.count_before(set, score, id) or 0
        return id and call('ZRANGE', set, rank, rank)[1] == id and rank + 1 or rank
    end

    -- ---- kept inputs ----

    -- Subtracts n from kept:bytes. An empty `kept` resets the sum.
    local function subtract_kept(n)
        if call('EXISTS', 'kept') == 0 then
            call('DEL', 'kept:bytes')
        elseif n > 0 then
            call('DECRBY', 'kept:bytes', n)
        end
    end

    -- Uncounts up to `count` inputs that have expired, since an expiry runs no script.
    function t.kept_trim(now, count)
        local gone = call('ZRANGEBYSCORE', 'kept', '-inf', now, 'LIMIT', 0, count)
        local bytes = 0
        for _, entry in ipairs(gone) do
            bytes = bytes + string.match(entry, '%d+$')
            call('ZREM', 'kept', entry)
        end
        if #gone > 0 then
            subtract_kept(bytes)
        end
    end

    -- Deletes in:ID and uncounts it.
    function t.input_drop(id)
        local bytes = call('STRLEN', 'in:' .. id)
        call('DEL', 'in:' .. id)
        if bytes > 0 and call('ZREM', 'kept', id .. '|' .. bytes) == 1 then
            subtract_kept(bytes)
        end
    end

    -- Keeps a failed job's message for a retry, if all kept inputs stay within `bound` bytes. Call input_drop first.
    -- Returns the value for the field `input`. Surplus does not count, because trim_surplus.lua then evicts it.
    function t.input_keep(id, packed, now, retention, bound)
        t.kept_trim(now, 100)
        local used = (call('GET', 'kept:bytes') or 0) - (call('HGET', 'work:surplus:bytes', 'inputs') or 0)
        if used + #packed > tonumber(bound) then
            return 0
        end
        call('SET', 'in:' .. id, packed, 'PX', retention)
        if call('ZADD', 'kept', now + retention, id .. '|' .. #packed) == 1 then
            call('INCRBY', 'kept:bytes', #packed)
        end
        return 1
    end

    -- ---- pools ----

    -- Returns the work queues of this kind, or of all kinds that have had jobs. Removed pools are among them.
    function t.queues(kind)
        local queues = kind and {kind} or t.kinds()
        local pools = (kind or 'run') == 'run' and call('SMEMBERS', 'work:pools') or {}
        table.sort(pools)
        for _, pool in ipairs(pools) do
            queues[#queues + 1] = queue_of('run', pool)
        end
        return queues
    end

    function t.kind_of(queue)
        return string.match(queue, '^(run)%-') or queue
    end

    -- Leaves a live job of the kind run in the index that its record names, and any other in none. queue: another one
    -- whose index may have it. Of two scores, that in ix:run is the newer, since only release 0.3.0 leaves two.
    function t.reindex(id, queue)
        local r = call('HMGET', 'job:' .. id, 'state', 'placed')
        local own, score = queue_of('run', r[2]), nil
        for _, name in ipairs({'run', own, queue}) do
            score = score or call('ZSCORE', 'ix:' .. name, id)
            call('ZREM', 'ix:' .. name, id)
        end
        if score and r[1] and not is_end(r[1]) then
            call('ZADD', 'ix:' .. own, score, id)
            if r[2] then
                call('SADD', 'work:pools', r[2])
            end
        end
    end

    -- Moves a job of the kind run to a pool. The caller sees to its message.
    function t.place(id, pool)
        local key = 'job:' .. id
        local before = call('HGET', key, 'placed') or 'default'
        if pool ~= before then
            call('HDEL', key, 'placed', 'blocked')
            if pool ~= 'default' then
                call('HSET', key, 'placed', pool)
            end
        end
        t.reindex(id, queue_of('run', before))
    end

    -- A job's memory never shrinks, so a message with more than the record shows a growth that Redis has lost.
    -- b: the message's decoded `born`.
    function t.restore_growth(id, b)
        local memory = b.options and b.options.memory
        if memory and tonumber(memory) > tonumber(call('HGET', 'job:' .. id, 'memory') or 0) then
            call('HSET', 'job:' .. id, 'memory', memory)
            if b.placed then
                t.place(id, b.placed)
            end
        end
    end

    -- ---- lists of jobs ----

    -- Returns the kinds that have had jobs.
    function t.kinds()
        local kinds = {}
        for _, field in ipairs(call('HKEYS', 'count')) do
            kinds[#kinds + 1] = string.match(field, '^accepted:(.*)$')
        end
        return kinds
    end

    -- Returns by how many jobs of this kind and final state the hash `count` exceeds the index `listed:KIND`.
    function t.count_unlisted(kind, state)
        local base = LISTED[state]
        return (tonumber(call('HGET', 'count', state .. ':' .. kind)) or 0) -
            call('ZCOUNT', 'listed:' .. kind, base, string.format('(%.0f', base + 1e13))
    end

    -- Returns whether `listed:KIND` has every job of this kind and final state that still has a record.
    function t.is_listed(kind, state)
        return t.count_unlisted(kind, state) == (tonumber(call('HGET', 'unlisted', state .. ':' .. kind)) or 0)
    end

    -- Returns the final state that a score in `listed:KIND` encodes, if any.
    local function listed_as(score)
        for state, base in pairs(LISTED) do
            if score and score - base >= 0 and score - base < 1e13 then
                return state
            end
        end
    end

    -- Adds `by` to `unlisted` for the state that `score` encodes.
    local function adjust_unlisted(kind, score, by)
        local state = listed_as(score)
        if state then
            call('HINCRBY', 'unlisted', state .. ':' .. kind, by)
        end
    end

    -- Removes jobs whose records are gone from all lists. is_deleted: by a client.
    function t.unlist(ids, is_deleted)
        if #ids == 0 then
            return
        end
        call('ZREM', 'jobs', unpack(ids))
        call('ZREM', 'deadlines', unpack(ids))
        call('ZREM', 'work:pulled', unpack(ids))
        call('ZREM', 'listed:raised', unpack(ids))
        call('ZREM', 'listed:handed-back', unpack(ids))
        for _, kind in ipairs(t.kinds()) do
            local scores = call('ZMSCORE', 'listed:' .. kind, unpack(ids))
            for _, score in ipairs(scores) do
                adjust_unlisted(kind, score, 1)
            end
            removed().add(kind, ids, scores, is_deleted)
            call('ZREM', 'listed:' .. kind, unpack(ids))
        end
    end

    -- Unlists up to `count` jobs per state that a 0.1.0 gateway has removed from `jobs` only.
    function t.unlist_old(count)
        local oldest = call('ZRANGE', 'jobs', 0, 0, 'WITHSCORES')[2] or 1e13 - 1
        for _, kind in ipairs(t.kinds()) do
            for _, base in pairs(LISTED) do
                local till = string.format('(%.0f', base + oldest)
                t.unlist(call('ZRANGEBYSCORE', 'listed:' .. kind, base, till, 'LIMIT', 0, count))
            end
        end
    end

    -- Corrects the entry in `listed:KIND` of a job that release 0.1.0 may have moved. at: its score in `jobs`.
    function t.relist(id, at)
        local r = call('HMGET', 'job:' .. id, 'state', 'kind', 'placed')
        local state, kind = r[1], r[2]
        if not state then
            return
        end
        local is, right = call('ZSCORE', 'listed:' .. kind, id), LISTED[state] and LISTED[state] + at
        if state == 'pending' and call('ZSCORE', 'ix:' .. queue_of(kind, r[3]), id) ~= at then
            right = tonumber(at)
        end
        if tonumber(is or nil) ~= right then
            adjust_unlisted(kind, is, 1)
            adjust_unlisted(kind, right, -1)
            call('ZREM', 'listed:' .. kind, id)
            if right then
                call('ZADD', 'listed:' .. kind, right, id)
            end
        end
    end

    -- Checks the next `count` jobs that are older than the retention, and unlists those whose records have expired.
    -- Returns whether another call is worthwhile at once.
    function t.jobs_trim(now, retention, count)
        local from = tonumber(call('GET', 'jobs:round')) or 0
        local entries = call('ZRANGE', 'jobs', from, from + count - 1, 'WITHSCORES')
        local gone, is_over = {}, #entries < 2 * count
        for i = 1, #entries, 2 do
            if tonumber(entries[i + 1]) > now - retention then
                is_over = true
                break
            end
            if call('EXISTS', 'job:' .. entries[i]) == 0 then
                gone[#gone + 1] = entries[i]
            end
        end
        t.unlist(gone)
        if is_over then
            call('DEL', 'jobs:round')
        else
            call('SET', 'jobs:round', from + count - #gone)
        end
        return not is_over and #gone > count / 2
    end

    -- Removes expired groups from a random range of `count` entries of `groups`.
    function t.groups_trim(count)
        local _, jitter = clock()
        local from = jitter % math.max(1, call('ZCARD', 'groups'))
        for _, group in ipairs(call('ZRANGE', 'groups', from, from + count - 1)) do
            if call('EXISTS', 'set:' .. group) == 0 then
                call('ZREM', 'groups', group)
            end
        end
    end

    -- ---- attempts ----

    -- Returns the first `count` entries of `tries`.
    local function first_tries(tries, count)
        local at = 1
        for _ = 1, count do
            local _, to, detail, output = string.find(tries, '^[^\n]* (%d+) (%d+)\n', at)
            if not to then
                return tries
            end
            at = to + detail + output + 1
        end
        return string.sub(tries, 1, at - 1)
    end

    -- Returns an error as the field `detail` has it. born: the owner's.
    function t.with_cause(detail, born)
        local cause = (cjson.decode(born).ended or {}).cause
        detail = string.gsub(detail, '\n', ' ')
        return cause and cause ~= detail and string.gsub(cause, '\n', ' ') .. '\n' .. detail or detail
    end

    -- Records that the current attempt has ended without a result. born: the owner's, whose `ended` has the status,
    -- usage and last output; nil if the owner was lost.
    function t.record_try(id, now, code, detail, born)
        local key = 'job:' .. id
        local r = call('HMGET', key, 'attempt', 'owner', 'started', 'cpu', 'peak', 'tries')
        local e = born and cjson.decode(born).ended or {}
        local output = e.said or ''
        detail = string.sub(detail, 1, (string.find(detail, '\n', 1, true) or 0) + TRY_DETAIL_BYTES)
        local entry = string.format('%s %s %s %.0f %s %s %s %s %d %d\n', r[1] or 0, r[2] or '-', r[3] or 0, now, code,
                                    e.status or 0, e.cpu or r[4] or 0, e.peak or r[5] or 0, #detail, #output)
        call('HSET', key, 'tries', entry .. detail .. output .. first_tries(r[6] or '', TRIES_MAX - 1))
        call('HDEL', key, 'cpu', 'peak', 'tail', 'exception')
        if e.exception then
            call('HSET', key, 'exception', e.exception)
        end
        if e.tail or e.said then
            call('HSET', key, 'tail', e.tail or e.said)
        end
        if r[4] then
            call('HINCRBY', key, 'cpu-before', r[4])
        end
    end

    -- Gives a job the blob with its files, if its group has room for that. Returns whether it did.
    local function keep_files(id, files)
        local group = call('HGET', 'job:' .. id, 'group')
        if group and call('EXISTS', 'set:' .. group) == 1 then
            local bytes = math.max(files.bytes, 4096) -- a file takes at least a block
            if (call('HGET', 'set:' .. group, 'files-bytes') or 0) + bytes > files.max then
                call('ZADD', 'spent', (clock()), files.blob)
                return false
            end
            call('HINCRBY', 'set:' .. group, 'files-bytes', string.format('%d', bytes))
        end
        call('HSET', 'job:' .. id, 'files', files.blob, 'files-bytes', string.format('%d', files.bytes))
        return true
    end

    -- Records the peak, the files, the remarks and the calls that raised, before the job completes. born: the owner's.
    function t.record_report(id, born)
        local e = cjson.decode(born).ended
        if e and e.files and keep_files(id, e.files) then
            e.remarks = e.files.remarks
        end
        if e and (e.remarks or '') ~= '' then
            call('HSET', 'job:' .. id, 'remarks', e.remarks)
        end
        if e and e.peak then
            call('HSET', 'job:' .. id, 'peak', string.format('%d', e.peak))
        end
        if e and e.raised then
            call('HSET', 'job:' .. id, 'raised', e.raised, 'raised-cause', e.cause or '')
            call('ZADD', 'listed:raised', call('ZSCORE', 'jobs', id) or 0, id)
            call('HINCRBY', 'hist', 'raised|count', e.raised)
        end
    end

    -- ---- jobs that wait ----

    -- Returns a job's result as input for another job: {bytes, blob or text}; or nil and the reason.
    function t.result_of(id)
        local r = call('HMGET', 'job:' .. id, 'state', 'fetched', 'total', 'blob', 'bytes', 'out', 'withheld',
                       'output_object')
        if r[8] then
            return nil, 'writes its result to ' .. r[8] .. '; use after and input in place of result_of'
        elseif r[3] then
            return nil, 'has its result in tiles'
        elseif r[2] and not r[7] then
            return nil, 'has no result any more: it was deleted, or marked as fetched and then dropped'
        elseif r[1] ~= 'completed' then
            return nil, 'has no result'
        end
        local blob = r[4] or r[7] ~= '' and r[7]
        local text = not blob and (r[6] or call('GET', 'out:' .. id) or '')
        if text and #text ~= tonumber(r[5]) then
            return nil, 'has no result any more: Redis has lost or evicted it'
        end
        return {bytes = r[5], blob = blob, text = text}
    end

    -- Returns the fences of the results of all tiles, in order; nil unless all are known.
    function t.tile_fences(parent)
        local total = tonumber(call('HGET', 'job:' .. parent, 'total'))
        local fences = {}
        if not total or call('HLEN', 'sealed:' .. parent) < total then
            return nil
        end
        for first = 0, total - 1, 1000 do
            local numbers = {}
            for number = first, math.min(first + 999, total - 1) do
                numbers[#numbers + 1] = number
            end
            for _, fence in ipairs(call('HMGET', 'sealed:' .. parent, unpack(numbers))) do
                fences[#fences + 1] = fence
            end
        end
        return fences
    end

    -- Asks the gateways to check this entry of `looks` at once.
    function t.request_check(entry)
        call('ZADD', 'looks', (clock()), entry)
        publish('millrace:outbox', '')
    end

    -- Returns the score in ix: of a job that is pending from `since` on: that time, or its earliest start if later.
    function t.wait_for_start(id, kind, since)
        local key = 'job:' .. id
        local r = call('HMGET', key, 'delay', 'not_before', 'created', 'waits')
        if not (r[1] or r[2] or r[4]) then
            return since
        end
        local starts = math.min(LATEST, math.max((r[1] or 0) * 1000 + r[3], tonumber(r[2] or 0)))
        if r[4] then
            starts = LATEST
            call('PERSIST', 'in:' .. id)
            t.request_check(id)
        elseif starts <= since then
            return since
        else
            call('HSET', key, 'not_before', starts, 'queued', starts)
        end
        call('ZADD', 'listed:' .. kind, call('ZSCORE', 'jobs', id) or since, id)
        return starts
    end

    -- ---- callbacks ----

    -- Queues the callback of a record (job:ID or set:ID) that has ended.
    function t.queue_callback(key)
        call('ZADD', 'callbacks', (clock()), key)
    end

    -- ---- jobs ----

    -- Writes the job's options (label, ..) to its record. Returns its `ties` if an option needs them.
    function t.save_options(key, options)
        local fields = {}
        for name, value in pairs(options) do
            fields[#fields + 1], fields[#fields + 2] = name, value
        end
        if fields[1] then
            call('HSET', key, unpack(fields))
        end
        if options.after then
            call('HSET', key, 'waits', options.after)
        end
        if needs_ties(options) then
            call('HSET', key, 'ties', 1)
            return '1'
        end
    end

    -- Returns whether a gateway of release 0.5.0 has made another job for a repeat of this job's submit.
    local function was_submitted_again(id, b)
        local other = b.idem ~= '' and string.sub(b.idem, 1, 6) ~= 'reuse:' and call('GET', 'idem:' .. b.idem)
        return other and call('EXISTS', 'work:repeated:' .. id) == 1 and
            call('HGET', 'job:' .. other, 'digest') == b.digest
    end

    -- For a message of another epoch whose job has no record: returns whether Redis may have lost the record. A foreign
    -- or replayed dead message has the epoch 0, and is a new job. b: the message's decoded `born`.
    function t.may_be_lost(id, msg_epoch, b)
        return (msg_epoch == '0' or not removed().has(id, b)) and not was_submitted_again(id, b)
    end

    -- Returns the key under which a pull's answer is kept for a repeat of its Idempotency-Key, and for how many ms.
    function t.batch_key(kind, idem)
        return 'batch:' .. kind .. ':' .. idem, 600000
    end

    -- Gives a restored job its Idempotency-Key back, unless another job has taken it since.
    function t.restore_key(id, b)
        if b.idem ~= '' then
            call('HSET', 'job:' .. id, 'idem', b.idem, 'digest', b.digest)
            drop_request(id)
            local other = call('GET', 'idem:' .. b.idem)
            if not other or other == id or call('EXISTS', 'job:' .. other) == 0 then
                call('SET', 'idem:' .. b.idem, id)
            end
        end
    end

    -- Adds a message to the outbox; the caller has written ob:ID.
    function t.outbox_add(id, now)
        call('ZADD', 'outbox', now, id)
        call('INCRBY', 'outbox:bytes', call('STRLEN', 'ob:' .. id))
    end

    function t.outbox_drop(id)
        local bytes = call('STRLEN', 'ob:' .. id)
        call('DEL', 'ob:' .. id)
        call('ZREM', 'outbox', id)
        if call('EXISTS', 'outbox') == 0 then
            call('DEL', 'outbox:bytes')
        else
            call('DECRBY', 'outbox:bytes', bytes)
        end
    end

    -- Returns the message for millrace:ended, which saves the subscriber a call: the id, a newline, and a MessagePack
    -- array of the epoch, the record and the result if it is short.
    function t.notice(id, state)
        local key = 'job:' .. id
        local what = {ARGV[1], call('HGETALL', key)}
        if state == 'completed' then
            local r = call('HMGET', key, 'blob', 'out', 'bytes')
            what[3] = not r[1] and (r[2] or tonumber(r[3]) <= 4096 and call('GET', 'out:' .. id)) or nil
        end
        return id .. '\n' .. cmsgpack.pack(what)
    end

    return t
end
