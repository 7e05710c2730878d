#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- pause(epoch, kind, on): from now on no job of this kind begins to run (1), or they do again (0). Again is the same.
-- Answers ok and since when it is paused, 0 where it is not. Claims see to it; workers hear of it with their next beat.
if ARGV[3] == '1' then
    call('HSETNX', 'paused', ARGV[2], (clock()))
else
    call('HDEL', 'paused', ARGV[2])
end
return {'ok', tonumber(call('HGET', 'paused', ARGV[2]) or 0)}
