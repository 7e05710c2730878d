#!lua
-- SPDX-License-Identifier: Apache-2.0
-- uses: groups rare transition
-- bundle_create(epoch, kind, sender, id, created, max, idem, digest, group, options, ..): what `create` does, for the jobs
-- of a bundle that is about to be published. Only for the common case: a new id, a new key, an open group. Answers ok and
-- a letter for each: a its unconfirmed record is made; g nothing was done, `create` has to decide.
local UNCONFIRMED_MS = '60000'
local FIRST, WIDTH = 4, 7
local fields, common = {'sender', ARGV[3]}, ARGV[3] ~= '' and 2 or 0
local coming = {} -- group -> ids, and `created` of the first; false where it takes none
local keys, letters = {}, {}

local function create(key, id, created, max, idem, digest, group, options)
    local n = common
    if group ~= '' then
        if coming[group] == nil then
            coming[group] = not groups().refuses(group) and {created = tonumber(created)}
        end
        if not coming[group] then
            return false
        end
        fields[n + 1], fields[n + 2], fields[n + 3], fields[n + 4], n = 'ties', GROUP_ONLY, 'group', group, n + 4
    end
    if idem ~= '' then
        if not call('SET', 'idem:' .. idem, id, 'NX', 'PX', UNCONFIRMED_MS) then
            return false
        end
        fields[n + 1], fields[n + 2], fields[n + 3], fields[n + 4], n = 'idem', idem, 'digest', digest, n + 4
    end
    transition.create(key, ARGV[2], created, max, unpack(fields, 1, n))
    if options ~= '' then
        rare().keep_options(key, cjson.decode(options))
    end
    if group ~= '' then
        table.insert(coming[group], id)
    end
    return true
end

for i = FIRST, #ARGV, WIDTH do
    keys[#keys + 1] = 'job:' .. ARGV[i]
end
local are_new = call('EXISTS', unpack(keys)) == 0
for n, key in ipairs(keys) do
    local i = FIRST + (n - 1) * WIDTH
    letters[n] = (are_new or call('EXISTS', key) == 0) and create(key, unpack(ARGV, i, i + WIDTH - 1)) and 'a' or 'g'
end
for group, ids in pairs(coming) do
    if ids and #ids > 0 then
        groups().expect(group, ids, ids.created)
    end
end
return {'ok', table.concat(letters)}
