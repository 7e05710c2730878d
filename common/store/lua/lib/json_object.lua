-- SPDX-License-Identifier: Apache-2.0
-- json_object.lua - edits a JSON object, and keeps the order of its members and the digits of its numbers, which cjson
-- loses. An object is a list of names, with each value's JSON by its name.
local t = {}

-- Without the \/ of cjson: objects.lua compares input_versions with the text that a gateway writes.
function t.encode(value)
    return value and (string.gsub(cjson.encode(value), '\\(.)', {['/'] = '/'}))
end

-- json: the member's value; nil or false removes it.
function t.put(object, name, json)
    if object[name] == nil then
        object[#object + 1] = name
    end
    object[name] = json or false
end

function t.split(json)
    local inner, object = string.match(json, '^%s*{(.*)}%s*$'), {}
    local masked = inner
    for _, pattern in ipairs({'\\.', '"[^"]*"', '%b[]', '%b{}'}) do
        masked = string.gsub(masked, pattern, function(part)
            return string.rep('_', #part)
        end)
    end
    for from, colon, to in string.gmatch(masked, '()[^,:]+():[^,]+()') do
        t.put(object, cjson.decode(string.sub(inner, from, colon - 1)), string.sub(inner, colon + 1, to - 1))
    end
    return object
end

-- last: the name of a member that must come last, if any.
function t.join(object, last)
    local parts = {}
    for _, name in ipairs(object) do
        parts[#parts + 1] = name ~= last and object[name] and t.encode(name) .. ':' .. object[name] or nil
    end
    parts[#parts + 1] = object[last] and t.encode(last) .. ':' .. object[last] or nil
    return '{' .. table.concat(parts, ',') .. '}'
end

return t
