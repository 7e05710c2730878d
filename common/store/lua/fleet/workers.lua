#!lua flags=no-writes
-- SPDX-License-Identifier: Apache-2.0
-- workers{}: returns ok{items}, two JSON texts from each live worker's last beat: its description, and its running
-- jobs or ''.
local items = {}
for _, name in ipairs(call('ZRANGE', 'workers', 0, -1)) do
    local worker = call('GET', 'worker:' .. name)
    if worker then
        items[#items + 1] = worker
        items[#items + 1] = call('GET', 'slots:' .. name) or ''
    end
end
return {'ok', items = items}
