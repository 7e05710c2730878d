#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- leave{worker}: removes a worker that is shutting down.
local name = request.worker
offers.withdraw(name)
census.remove(name)
call('ZREM', 'workers', name)
call('DEL', 'worker:' .. name, 'slots:' .. name, 'work:drain:' .. name)
if call('ZCARD', 'workers') == 0 then -- otherwise lanes would count on its slots for some more seconds
    for _, queue in ipairs(work_queues.all()) do
        call('DEL', 'lane-readers:' .. queue)
    end
end
return 'ok'
