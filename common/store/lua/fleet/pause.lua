#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- pause(epoch, kind, on): pauses a kind (1) or resumes it (0); idempotent. Returns ok and since when the kind is
-- paused, or 0. claim.lua enforces the pause, and workers learn of it from their next beat.
if ARGV[3] == '1' then
    call('HSETNX', 'paused', ARGV[2], (clock()))
else
    call('HDEL', 'paused', ARGV[2])
end
return {'ok', tonumber(call('HGET', 'paused', ARGV[2]) or 0)}
