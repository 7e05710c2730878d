#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- environments{pool}: returns ok{items}, pairs of a name and JSON. For each known environment of the pool ('' is
-- the default one):
--   NAME, NAME/platform   the versions and the platform that most live workers have, else those of the last report
--   NAME/variants         an array of all that live workers have
--   NAME/settling         true if another Python may be about to report
-- And "in place": true, if a live worker of the pool runs such jobs.
local RECONNECT_MS, RESTART_MS = 8000, 30000
local now, pool = clock(), request.pool ~= '' and request.pool or nil
local all, since = offers.of_pool(offers.all(now), pool), tonumber(call('GET', 'work:offered-since')) or now
local found, fields = {}, call('HGETALL', offers.environments_key(pool))
for i = 1, #fields, 2 do
    found[fields[i]] = fields[i + 1]
end

-- Reports have only just begun, a worker still probes its interpreter, or the last one with some Python has just left.
local function is_settling(name)
    local is_live = {}
    for _, offer in ipairs(all) do -- those without workers come last
        local entry = offer.entries['environment ' .. name]
        if entry and offer.count > 0 then
            is_live[entry.python or entry.error or 'probing'] = true
        elseif entry and entry.python and not is_live[entry.python] and now - offer.seen < RESTART_MS then
            return true
        end
    end
    return is_live.probing or now - since < RECONNECT_MS
end

for name, variants in pairs(offers.variants(all)) do
    found[name .. '/settling'] = tostring(is_settling(name))
    found[name], found[name .. '/platform'] = variants[1].versions, variants[1].platform
    for i, variant in ipairs(variants) do
        variants[i] = string.format('{"versions":%s,"platform":%s,"has_builder":%s}', variant.versions, variant.platform,
                                    tostring(variant.has_builder))
    end
    found[name .. '/variants'] = '[' .. table.concat(variants, ',') .. ']'
end
for _, offer in ipairs(all) do
    if offer.count > 0 and offer.entries['environment in place'] then
        found['in place'] = 'true'
    end
end
return {'ok', items = {map = found}}
