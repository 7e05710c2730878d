#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: rare
-- leave(epoch, name): a worker says goodbye.
call('ZREM', 'workers', ARGV[2])
call('DEL', 'worker:' .. ARGV[2], 'slots:' .. ARGV[2])
if call('ZCARD', 'workers') == 0 then -- or gateways would send bundles for some seconds more
    for _, kind in ipairs(rare().kinds()) do
        call('DEL', 'readers:' .. kind, 'lane-readers:' .. kind)
    end
    publish('millrace:outbox', '') -- they look again
end
return 'ok'
