#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: offers
-- environments(epoch): returns ok, then pairs of a name and JSON. For each known environment:
--   NAME, NAME/platform   the versions and the platform that most live workers have, else those of the last report
--   NAME/variants         an array of all that live workers have
local found, fields = {}, call('HGETALL', 'environments')
for i = 1, #fields, 2 do
    found[fields[i]] = fields[i + 1]
end

-- Older workers report only to the hash.
local function add_older(name, variants)
    local older = {versions = found[name], platform = found[name .. '/platform'] or '{}', has_builder = true}
    for _, variant in ipairs(variants) do
        if variant.versions == older.versions and variant.platform == older.platform then
            return
        end
    end
    variants[#variants + 1] = older
end

for name, variants in pairs(offers().variants(offers().all((clock())))) do
    if found[name] and offers().has_older('run') then
        add_older(name, variants)
    end
    found[name], found[name .. '/platform'] = variants[1].versions, variants[1].platform
    for i, variant in ipairs(variants) do
        variants[i] = string.format('{"versions":%s,"platform":%s,"has_builder":%s}', variant.versions, variant.platform,
                                    tostring(variant.has_builder))
    end
    found[name .. '/variants'] = '[' .. table.concat(variants, ',') .. ']'
end
local answer = {'ok'}
for name, text in pairs(found) do
    answer[#answer + 1] = name
    answer[#answer + 1] = text
end
return answer
