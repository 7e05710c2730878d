-- SPDX-License-Identifier: Apache-2.0
-- repin.lua - lets a job that a client retries read the new version of an input object whose pinned one is gone.
--
-- repin(id, packed) returns the message for the retry. If the job may read other versions, that message has none, so its
-- worker asks a gateway for them (objects.lua). The record keeps the old ones until then. tests/model/pins.py has the
-- rules. A product keeps its versions, because its shape and its tiles follow from them.
--
--   job:ID   also repin: the next `pin` may replace input_versions
return function(id, packed)
    local key = 'job:' .. id
    local r = call('HMGET', key, 'input_versions', 'output_object', 'kind', 'marked', 'code', 'message')
    local is_json, versions = pcall(cjson.decode, r[1])
    if not is_json or type(versions) ~= 'table' or r[2] and versions[r[2]] or r[3] == 'matrix' then
        return packed
    elseif r[4] and r[5] ~= 'object-changed' then -- the checkpoint is useful until its version is known to be gone
        return packed
    end
    local text = messages.fields(packed).input_versions
    if text then
        local unpinned = json_object.split(text)
        for _, object in ipairs(unpinned) do
            unpinned[object] = 'null'
        end
        packed = messages.with(packed, {input_versions = json_object.join(unpinned)})
    end
    call('HDEL', key, 'marked', 'mark', 'marked_at', 'resumed')
    call('HSET', key, 'repin', 1)
    if r[6] and messages.fields(packed).body == 0 then
        call('HSET', key, 'message', packed)
    end
    return packed
end
