#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: merged
-- runs: accounts beat lanes offer renew_all
-- report(epoch, 'merged', count, script, arguments.., count, script, arguments.., ..): runs the scripts that a worker
-- calls each second as one, because starting a script costs Redis as much as several commands. Returns the answer of
-- each. Only merge.c calls it.
local ms, us = clock()
clock = function()
    return ms, us
end
return merged(function(script, ...)
    return scripts[script]({ARGV[1], ...})
end)
