-- SPDX-License-Identifier: Apache-2.0
-- offers.lua - what workers offer to programs. Equal workers share one offer, so reading them does not grow with the fleet.
--
--   work:offers         zset of offers by their last report
--   work:offer:SHA      zset of the workers with this offer, by their last report
--   work:offered-since  since when some worker has reported without a gap
--   work:lacks:SHA      cache of offer.lua's answer to this offer
--   work:environments:POOL   like `environments`, which is for the default pool
--
-- An offer is JSON: kinds (a set), machine, glibc, default_memory, pool (unless default), sender (if it serves only
-- one), and entries by title: "environment NAME", "command NAME", "builder". An entry has `error` if it is broken, and
-- is_down if its program does not even start.
-- A Python has python (major.minor) and abi, and the JSON texts versions and platform.
-- A worker that runs jobs in place has the entry "environment in place", with their `owner`.
local t = {LIVE_MS = 6000}

function t.key(text)
    return 'work:offer:' .. redis.sha1hex(text)
end

-- Returns the offers, each with its key, seen (ms) and count of live workers; the most common first.
function t.all(now)
    local all, found = {}, call('ZRANGE', 'work:offers', 0, -1, 'WITHSCORES')
    for i = 1, #found, 2 do
        local offer = cjson.decode(found[i])
        offer.key, offer.seen = t.key(found[i]), tonumber(found[i + 1])
        offer.count = call('ZCOUNT', offer.key, now - t.LIVE_MS, '+inf')
        all[#all + 1] = offer
    end
    table.sort(all, function(a, b)
        return a.count > b.count or a.count == b.count and a.key < b.key
    end)
    return all
end

-- pool: nil for the default, also in the next function.
function t.of_pool(all, pool)
    local found = {}
    for _, offer in ipairs(all) do
        found[#found + 1] = offer.pool == pool and offer or nil
    end
    return found
end

function t.environments_key(pool)
    return pool and 'work:environments:' .. pool or 'environments'
end

function t.withdraw(name)
    for _, text in ipairs(call('ZRANGE', 'work:offers', 0, -1)) do
        call('ZREM', t.key(text), name)
    end
end

-- Returns NAME -> the different intact installations of this environment on live workers, the most common first.
function t.variants(all)
    local by_name, known = {}, {}
    for rank, offer in ipairs(all) do
        for title, entry in pairs(offer.count > 0 and offer.entries or {}) do
            local name = entry.versions and not entry.error and string.match(title, '^environment (.*)$')
            local id = name and name .. entry.versions .. entry.platform
            if id and not known[id] then
                known[id] = {versions = entry.versions, platform = entry.platform, count = 0, rank = rank}
                by_name[name] = by_name[name] or {}
                table.insert(by_name[name], known[id])
            end
            if id then
                known[id].count = known[id].count + offer.count
                known[id].has_builder = known[id].has_builder or offer.entries.builder ~= nil
            end
        end
    end
    for _, variants in pairs(by_name) do
        table.sort(variants, function(a, b)
            return a.count > b.count or a.count == b.count and a.rank < b.rank
        end)
    end
    return by_name
end

return t
