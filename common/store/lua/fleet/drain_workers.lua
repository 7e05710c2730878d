#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- drain_workers{names}: asks workers to finish their jobs and exit; each learns of it from its next beat.
-- names: a JSON array. A name is never used again, so neither this call nor its replay affects a later worker.
local KEPT_MS = 86400000 -- for a worker that is cut off from Redis just now
for _, name in ipairs(cjson.decode(request.names)) do
    call('SET', 'work:drain:' .. name, 1, 'PX', KEPT_MS)
end
return 'ok'
