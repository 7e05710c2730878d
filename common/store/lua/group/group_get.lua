#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- group_get{id, retention, watch}: returns ok{group}, or gone. watch: publish the group's end on millrace:group.
local key = 'set:' .. request.id
if call('HEXISTS', key, 'created') == 0 then
    return 'gone'
end
local view = groups.view(request.id, request.retention)
if request.watch and view.map.state ~= 'ended' then
    call('HSET', key, 'await', 1)
end
return {'ok', group = view}
