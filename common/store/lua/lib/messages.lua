-- SPDX-License-Identifier: Apache-2.0
-- messages.lua - reads and edits a packed message (common/job/msg.c): a line of JSON, and the body.
local t = {}

-- Returns the decoded line, or {} if there is none.
function t.fields(packed)
    local is_json, fields = pcall(cjson.decode, string.match(packed or '', '^[^\n]*'))
    return is_json and type(fields) == 'table' and fields or {}
end

-- Returns the message with these texts by name; false removes one. body: a new one, if any.
function t.with(packed, texts, body)
    local line, old_body = string.match(packed, '^([^\n]*)\n(.*)$')
    local object = json_object.split(line)
    for name, text in pairs(texts) do
        json_object.put(object, name, json_object.encode(text))
    end
    body = body or old_body
    json_object.put(object, 'body', tostring(#body))
    return json_object.join(object, 'body') .. '\n' .. body
end

return t
