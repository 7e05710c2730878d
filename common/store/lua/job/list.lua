#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- list{limit, chunk, filter, position, last_id}: a page of find.lua; position and last_id are 0 and '' at first, filter
-- is JSON. Returns ok{has_more, position, last_id, records: id and record of each job}.
local score, last, records = tonumber(request.position), request.last_id, {}
local page = find(cjson.decode(request.filter), tonumber(request.limit), tonumber(request.chunk),
                  last == '' and 1e13 or score, last)
for i, id in ipairs(page.ids) do
    records[2 * i - 1], records[2 * i] = id, call('HGETALL', 'job:' .. id)
end
return {'ok', has_more = page.has_more, position = string.format('%.0f', page.score), last_id = page.last,
        records = records}
