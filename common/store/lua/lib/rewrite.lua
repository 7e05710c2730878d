-- SPDX-License-Identifier: Apache-2.0
-- rewrite.lua - applies the change of a retry to a job's message. It touches no key.
--
-- rewrite(message, change) edits `message`, the decoded first line of a packed message (common/job/msg.c). It returns
-- the parameters as a record shows them, and whether any value is new; or nil, true and a limit that it exceeds.
-- It raises an error for what a foreign producer may have written. The fields of `change`, all optional:
--   program, blob             id of the program, and the name of its blob
--   data                      a list of {value, blob} or {value, object, version}. With program or data, both are replaced
--   packages, packages_blob   likewise for the packages
--   set                       a list of NAME=VALUE; the job's other variables stay
--   numbers, options          integer parameters and job options, as texts by name
return function(message, change)
    local BLOBS_MAX, LISTS_BYTES, VERSIONS_BYTES = 16, 4096, 8192 -- INPUT_BLOBS_MAX, PARAMS_REST_BYTES, input_versions
    local SEAL, SEAL_BYTES = 'MILLRACE_VOUCHER=', 192 -- IN_PLACE_SEAL, PARAMS_SEAL_BYTES
    local has_files = change.program or change.data
    local split, put, encode = json_object.split, json_object.put, json_object.encode

    local function join(object)
        return json_object.join(object, 'set') -- msg_shown_params cuts it off
    end

    -- ---- parameters and options ----

    local params, is_new = split(message.params or '{}'), false

    local function get(name)
        return params[name] and cjson.decode(params[name]) or nil
    end

    local function set(name, value)
        is_new = is_new or encode(get(name)) ~= encode(value)
        put(params, name, encode(value))
    end

    local function merge_variables(list)
        for _, pair in ipairs(change.set) do
            local at = 1
            while list[at] and string.match(list[at], '^[^=]*') ~= string.match(pair, '^[^=]*') do
                at = at + 1
            end
            list[at] = pair
        end
        return list
    end

    local function set_values()
        local data = {}
        for i, one in ipairs(change.data or {}) do
            data[i] = one.value
        end
        if has_files then
            set('program', change.program)
            set('data', data[1] and data)
        end
        if change.packages then
            set('packages', change.packages)
        end
        if change.set then
            set('set', merge_variables(get('set') or {}))
        end
        for name, value in pairs(change.numbers or {}) do
            set(name, tonumber(value))
        end
        for name, value in pairs(change.options or {}) do
            is_new = is_new or message[name] ~= value
            message[name] = value
        end
    end

    local function bytes_of_lists()
        local bytes = 0
        for _, name in ipairs(params) do
            local list = get(name)
            for i, value in ipairs(type(list) == 'table' and list or {}) do
                local size = #name + #value + 2
                local is_seal = name == 'set' and i == 1 and size <= SEAL_BYTES and string.sub(value, 1, #SEAL) == SEAL
                bytes = bytes + (is_seal and 0 or size)
            end
        end
        return bytes
    end

    -- ---- blobs and objects of the kind run ----

    -- Returns the blobs of the new data. The input stays the first object. All objects are pinned, or none.
    local function replace_data()
        local input, objects, numbers, names = message.input_object, {}, {}, {}
        if input then
            put(objects, input, split(message.input_versions)[input])
            numbers[input] = 0
        end
        for i, one in ipairs(change.data or {}) do
            if one.object and not numbers[one.object] then
                numbers[one.object] = #objects
                put(objects, one.object, input and objects[input] == 'null' and 'null' or one.version)
            end
            names[i] = one.blob or 'object.' .. numbers[one.object]
        end
        message.input_versions = objects[1] and join(objects)
        return names
    end

    -- Lists the blobs anew, so that none of the old files stays. Returns their number.
    local function replace_refs()
        local refs = cjson.decode(message.input or '{}')
        local old, blobs, data = refs.blobs, {}, {}
        local function add(name)
            blobs[#blobs + 1] = name
            return name and #blobs - 1
        end
        local function old_name(index)
            return index and old[index + 1]
        end
        for i, index in ipairs(refs.data or {}) do
            data[i] = old_name(index)
        end
        data = has_files and replace_data() or data
        refs.program = add(change.blob or not has_files and old_name(refs.program) or nil)
        refs.packages = add(change.packages_blob or old_name(refs.packages))
        for i, name in ipairs(data) do
            data[i] = add(name)
        end
        for _, pair in ipairs(refs.named or {}) do
            pair[2] = add(old_name(pair[2]))
        end
        refs.body = add(old_name(refs.body or refs.size and 0)) -- release 0.2.0 does not mark a result as the body
        refs.blobs, refs.data = blobs, data[1] and data
        message.input = cjson.encode(refs)
        return #blobs
    end

    set_values()
    if message.memory_max and tonumber(message.memory_max) < tonumber(message.memory or 0) then
        if change.options and change.options.memory_max then
            return nil, true, string.format('memory_max is less than memory=%.0fM; raise it, or give a smaller memory',
                                            message.memory / 2 ^ 20)
        end
        message.memory_max = message.memory -- without it, the program would lose MILLRACE_MEMORY_MIB
    end
    if (has_files or change.packages) and replace_refs() > BLOBS_MAX then
        return nil, true, 'a job has at most ' .. BLOBS_MAX .. ' blobs, its program, packages, data and input among them'
    elseif bytes_of_lists() > LISTS_BYTES then
        return nil, true, "a job's arguments, variables and data may total " .. LISTS_BYTES .. ' bytes'
    elseif #(message.input_versions or '') > VERSIONS_BYTES then
        return nil, true, "the addresses and versions of a job's objects may total " .. VERSIONS_BYTES .. ' bytes'
    end
    message.params = join(params)
    params['job.output'], params['job.pool'] = false, false -- common/job/stored_marks.h
    params.set = message.kind ~= 'run' and params.set
    return join(params), is_new
end
