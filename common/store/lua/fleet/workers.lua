#!lua flags=no-writes
-- SPDX-License-Identifier: Apache-2.0
-- workers(epoch): returns ok, then two JSON texts from each live worker's last beat: its description, and its running
-- jobs ('' from older releases).
local answer = {'ok'}
for _, name in ipairs(call('ZRANGE', 'workers', 0, -1)) do
    local worker = call('GET', 'worker:' .. name)
    if worker then
        answer[#answer + 1] = worker
        answer[#answer + 1] = call('GET', 'slots:' .. name) or ''
    end
end
return answer
