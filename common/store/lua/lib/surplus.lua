-- SPDX-License-Identifier: Apache-2.0
-- surplus.lua - jobs and groups whose regular time has passed, and that exist only because nobody has fetched their
-- results (unfetched.lua). When their turn comes (eviction.lua), they go whole, as if they had expired.
--
--   ended --regular time--> surplus --kept-until--> expired
--     ^---needed again-------'   '----shortage----> evicted
--
-- Each is listed in an ACCOUNT for every resource that it uses:
--   all        Redis' memory; no sizes
--   disk       the blob store, with the size of the result
--   uploads    those in `disk` that keep input blobs, whose sizes Redis does not know
--   inputs     MILLRACE_KEPT_MAX
--   key:NAME   a sender's `bytes`
--
--   work:surplus:in:ACCOUNT   zset of ids, in the order of eviction
--   work:surplus:bytes        hash ACCOUNT -> sum of the sizes
--   work:surplus              hash ID -> JSON ACCOUNT -> size, because an expiry runs no script
local ENTRIES, SUMS, INDEX = 'work:surplus', 'work:surplus:bytes', 'work:surplus:in:'
local STEP, MEMORY_STEP_BYTES, RECHECK_MS = 100, 262144, 3600000
local MEMBERS_MS = 1000 -- no member's own time is so much later than its group's
local NEEDED_MS = 10000 -- as in quota.lua
local t = {}

-- ---- the accounts ----

function t.sum(account)
    return tonumber(call('HGET', SUMS, account)) or 0
end

function t.first(account)
    return call('ZRANGE', INDEX .. account, 0, 0)[1]
end

-- Returns whether a sender's account begins with a failed job that holds uploads or the results of others.
function t.has_holder(account)
    return call('ZCOUNT', INDEX .. account, 0, 0) > 0
end

local function sizes_of(id)
    local r = call('HMGET', 'job:' .. id, 'state', 'bytes', 'blob', 'written', 'sender', 'blobs', 'raised',
                   'files-bytes', 'spare')
    local result = r[1] == 'completed' and not r[4] and not r[9] and tonumber(r[2]) or 0
    local input = call('STRLEN', 'in:' .. id)
    local uploads = r[6] and (r[1] ~= 'completed' or r[7]) and 0 or nil
    local sizes = {all = 0, disk = r[3] and result or uploads, uploads = uploads, inputs = input > 0 and input or nil}
    if r[8] then
        sizes.disk, result = (sizes.disk or 0) + r[8], result + r[8]
    end
    if r[5] and result + input > 0 then
        sizes['key:' .. r[5]] = result + input
    end
    return sizes
end

-- A sender's holders come first, because what they hold still counts in quota.lua.
local function list(id, till)
    local sizes = sizes_of(id)
    local is_holder = sizes.inputs and sizes.uploads
    call('HSET', ENTRIES, id, cjson.encode(sizes))
    for account, bytes in pairs(sizes) do
        call('ZADD', INDEX .. account, is_holder and string.find(account, '^key:') and 0 or till, id)
        call('HINCRBY', SUMS, account, string.format('%d', bytes))
    end
end

-- Returns the sizes that were listed.
local function unlist(id)
    local sizes = cjson.decode(call('HGET', ENTRIES, id) or '{}')
    call('HDEL', ENTRIES, id)
    for account, bytes in pairs(sizes) do
        call('ZREM', INDEX .. account, id)
        if call('HINCRBY', SUMS, account, string.format('%d', -bytes)) == 0 then
            call('HDEL', SUMS, account)
        end
    end
    return sizes
end

-- Unlists a job or group. Returns its place in the order of eviction if it is surplus; a group follows its members.
local function take(id)
    local sizes, job = unlist(id), call('HMGET', 'job:' .. id, 'kept-until', 'sender', 'spare', 'files')
    local till = job[1] or call('HGET', 'set:' .. id, 'kept-until')
    local regular = till and needs.regular_till(id)
    call('ZREM', unfetched.DUE, id)
    if till and regular <= now_ms() then
        return till + (job[1] and 0 or 1)
    elseif till then
        call('ZADD', unfetched.DUE, regular < math.huge and regular or now_ms() + RECHECK_MS, id)
    end
    if job[2] and (job[4] or not job[3]) and sizes['key:' .. job[2]] then
        fetched.rejoin_quota(id, job[2], sizes['key:' .. job[2]])
    end
end

-- Lists one step of what has become surplus, and unlists what has changed or expired. Returns whether more is due.
function t.review()
    local expired = call('ZRANGEBYSCORE', INDEX .. 'all', '-inf', now_ms(), 'LIMIT', 0, STEP)
    local due = call('ZRANGEBYSCORE', unfetched.DUE, '-inf', now_ms(), 'LIMIT', 0, STEP)
    for _, id in ipairs(expired) do
        unlist(id)
    end
    for _, id in ipairs(due) do
        local till = take(id)
        if till then
            list(id, till)
        end
    end
    return #expired == STEP or #due == STEP
end

-- ---- eviction ----

-- Adds the job's input blobs to `freed` if nothing else needs them. A client may have uploaded one again, which
-- only its file's time shows, so the name is followed by the least age in ms for a deletion.
local function release_inputs(id, blobs, sender, freed)
    needs.set(id, blobs .. ' ' .. unfetched.rerun_names(blobs), nil)
    for name in string.gmatch(blobs, '%S+') do
        if tonumber(call('ZSCORE', 'quota:kept:' .. sender, name) or 0) <= now_ms() + NEEDED_MS then -- it has expired
            call('ZADD', 'quota:kept:' .. sender, 'XX', 0, name)
        end
        local other = string.match(name, '^result%-(.+)') or string.match(name, '^end%-(.+)')
        if other then -- it may be surplus now, and the caller cannot wait for tasks.lua
            call('ZADD', unfetched.DUE, 'XX', 0, other)
            call('ZADD', 'quota:kept:' .. sender, 'XX', 0, other)
        elseif call('EXISTS', 'blob:' .. name, 'blob:rerun-' .. name, 'job:' .. string.sub(name, 1, 36)) == 0 then
            freed[#freed + 1] = name .. ' ' .. call('HGET', unfetched.SETTINGS, 'blob-ttl')
        end
    end
end

local function delete_job(id, cause, freed)
    local r = call('HMGET', 'job:' .. id, 'blob', 'own', 'blobs', 'sender', 'group', 'state', 'raised', 'files')
    local has_inputs = r[6] ~= 'completed' or r[7]
    fetched.unmark(id)
    evicted.note({id}, evicted.UNFETCHED, cause)
    evicted.delete({id})
    evicted.count_in(r[5])
    release_inputs(id, has_inputs and r[3] or '', r[4] or '', freed)
    local names = table.concat({r[1] or '', r[8] or '', r[6] == 'failed' and r[2] or ''}, ' ')
    for name in string.gmatch(names, '%S+') do
        call('ZADD', 'spent', now_ms(), name)
        freed[#freed + 1] = call('EXISTS', 'blob:' .. name) == 0 and name or nil
    end
end

-- Members that are not listed yet would outlive their group, and clients could not find them.
local function may_have_unlisted_members(group)
    return (tonumber(call('ZSCORE', 'work:needed', group)) or math.huge) <= now_ms() or
        call('ZCOUNT', unfetched.DUE, '-inf', math.min(now_ms(), needs.regular_till(group) + MEMBERS_MS)) > 0
end

-- Evicts the first of an account, or only unlists it if it must stay. Returns whether there was one.
-- freed: gets the blobs that can be deleted at once, as reclaim.lua answers them; optional.
function t.evict_first(account, cause, freed)
    local id = t.first(account)
    local is_surplus = id and call('ZREM', INDEX .. account, id) and take(id)
    if is_surplus and call('EXISTS', 'job:' .. id) == 1 then
        delete_job(id, cause, freed or {})
    elseif is_surplus and may_have_unlisted_members(id) then
        call('ZADD', unfetched.DUE, now_ms() + MEMBERS_MS, id)
    elseif is_surplus then
        call('DEL', 'set:' .. id, 'set-ends:' .. id, 'set-ends:' .. id .. ':replaced')
    end
    return id ~= nil
end

-- Evicts up to one step, for as long as is_short(freed). Returns whether the account has shrunk, and `freed`.
local function evict(account, cause, is_short)
    local count, freed = 0, {}
    while count < STEP and is_short(freed) and t.evict_first(account, cause, freed) do
        count = count + 1
    end
    return count > 0, freed
end

-- Frees some of Redis' memory. Returns false if no surplus is left.
function t.free_memory(cause)
    local bytes, has_more = 0, t.review()
    return evict('all', cause, function()
        local is_short, id = bytes < MEMORY_STEP_BYTES, t.first('all') or ''
        bytes = bytes + call('STRLEN', 'out:' .. id) + call('STRLEN', 'in:' .. id)
        return is_short
    end) or has_more
end

local function retention()
    return call('HGET', unfetched.SETTINGS, 'retention')
end

local function drop_archives(till, wanted)
    local names, max = {}, archives.sum() - wanted
    repeat
        local name = archives.drop_oldest(till)
        names[#names + 1] = name
    until not name or #names == STEP or archives.sum() <= max
    return #names > 0, names
end

-- Returns the most that free_disk could free; math.huge if some sizes are unknown, or not listed yet.
function t.disk_bytes()
    if not retention() then
        return 0
    end
    return (t.review() or t.first('uploads')) and math.huge or t.sum('disk') + archives.sum()
end

-- Frees up to `wanted` bytes of blobs; only those of unknown size if the others cannot amount to `needed`. It stops
-- after one of those, so that the caller measures again. Returns whether to call again, and the blobs to delete.
function t.free_disk(needed, wanted, cause)
    if not retention() then
        return false
    end
    local has_more = t.review()
    local may_suffice, max = t.sum('disk') + archives.sum() >= needed, t.sum('disk') - wanted
    local has_evicted, names = evict(may_suffice and 'disk' or 'uploads', cause, function(freed)
        return t.sum('disk') > max and not string.find(table.concat(freed), ' ')
    end)
    if has_evicted or has_more or not may_suffice then
        return has_evicted or has_more, names
    end
    return drop_archives(now_ms() - retention(), wanted)
end

return t
