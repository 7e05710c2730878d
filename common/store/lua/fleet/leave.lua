#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- leave(epoch, name): removes a worker that is shutting down.
offers.withdraw(ARGV[2])
census.remove(ARGV[2])
call('ZREM', 'workers', ARGV[2])
call('DEL', 'worker:' .. ARGV[2], 'slots:' .. ARGV[2], 'work:drain:' .. ARGV[2])
if call('ZCARD', 'workers') == 0 then -- otherwise lanes would count on its slots for some more seconds
    for _, queue in ipairs(work_queues.all()) do
        call('DEL', 'lane-readers:' .. queue)
    end
end
return 'ok'
