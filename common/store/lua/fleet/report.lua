#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- report(epoch, 'merged', count, script, arguments.., count, script, arguments.., ..): runs the scripts that a worker
-- calls each second as one, because each call costs Redis as much as several commands. Returns the answer of
-- each. Only merge.c calls it.
clock()
this_call.is_clock_stopped = true
return merged.serve_all(ARGV, function(script, ...)
    return scripts[script]({ARGV[1], ...})
end)
