#!lua flags=no-writes
-- SPDX-License-Identifier: Apache-2.0
-- workers(epoch): ok, then of each living worker the two JSON texts of its last beat: who it is,
-- and what its slots run ('' where an older one does not say).
local answer = {'ok'}
for _, name in ipairs(call('ZRANGE', 'workers', 0, -1)) do
    local worker = call('GET', 'worker:' .. name)
    if worker then
        answer[#answer + 1] = worker
        answer[#answer + 1] = call('GET', 'slots:' .. name) or ''
    end
end
return answer
