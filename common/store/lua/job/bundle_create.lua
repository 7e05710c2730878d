#!lua
-- SPDX-License-Identifier: Apache-2.0
-- bundle_create(epoch, kind, sender, id, created, max, idem, digest, group, options, ..): create.lua for the jobs of a
-- bundle, in the common case only: a new id, a new Idempotency-Key, an open group. Returns ok and a status code for
-- each job: a created; g nothing was done, call create.lua.
local FIRST, WIDTH = 4, 7
local fields, common = {'sender', ARGV[3]}, ARGV[3] ~= '' and 2 or 0
local incoming = {} -- group -> its new ids, and `created` of the first; false if the group refuses members
local keys, codes = {}, {}
local create_record = transition.create

local function create(key, id, created, max, idem, digest, group, options)
    local n = common
    if group ~= '' then
        if incoming[group] == nil then
            incoming[group] = not members.refuses(group) and {created = tonumber(created)}
        end
        if not incoming[group] or string.find(options, '"replaces":"', 1, true) then
            return false
        end
        fields[n + 1], fields[n + 2], fields[n + 3], fields[n + 4], n = 'ties', GROUP_ONLY, 'group', group, n + 4
    end
    if idem ~= '' then
        if not call('SET', 'idem:' .. idem, id, 'NX', 'PX', UNCONFIRMED_KEY_MS) then
            return false
        end
        call('SET', 'work:request:' .. id, digest, 'PX', UNCONFIRMED_KEY_MS)
        fields[n + 1], fields[n + 2], fields[n + 3], fields[n + 4], n = 'idem', idem, 'digest', digest, n + 4
    end
    create_record(key, ARGV[2], created, max, unpack(fields, 1, n))
    if options ~= '' then
        job_records.save_options(key, cjson.decode(options))
    end
    if group ~= '' then
        table.insert(incoming[group], id)
    end
    return true
end

for i = FIRST, #ARGV, WIDTH do
    keys[#keys + 1] = 'job:' .. ARGV[i]
end
local are_new = call('EXISTS', unpack(keys)) == 0
for n, key in ipairs(keys) do
    local i = FIRST + (n - 1) * WIDTH
    codes[n] = (are_new or call('EXISTS', key) == 0) and create(key, unpack(ARGV, i, i + WIDTH - 1)) and 'a' or 'g'
end
for group, ids in pairs(incoming) do
    if ids and #ids > 0 then
        members.expect(group, ids, ids.created)
    end
end
return {'ok', table.concat(codes)}
