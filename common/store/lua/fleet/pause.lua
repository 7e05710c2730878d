#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- pause{kind, on}: pauses a kind or resumes it; idempotent. Returns ok{paused_ms: since when the kind is paused, if it
-- is}. claim.lua enforces the pause, and workers learn of it from their next beat.
if request.on then
    call('HSETNX', 'paused', request.kind, (clock()))
else
    call('HDEL', 'paused', request.kind)
end
return {'ok', paused_ms = call('HGET', 'paused', request.kind)}
