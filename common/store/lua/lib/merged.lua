-- SPDX-License-Identifier: Apache-2.0
-- merged.lua - lets one run of a script serve several calls, which merge.c has merged.
--
-- SCRIPT(epoch, 'merged', count, arguments.., count, arguments.., ..) returns an array with the answer of each call.
-- An error in one call is that call's answer, and the others go on.

-- Runs serve(arguments..) for each call, merged or not, and returns the script's answer.
local function merged(serve)
    if ARGV[2] ~= 'merged' then
        return serve(unpack(ARGV, 2))
    end
    local answers, at = {}, 3
    while ARGV[at] do
        local last = at + ARGV[at]
        local is_ok, answer = pcall(serve, unpack(ARGV, at + 1, last))
        if not is_ok then -- errors of Lua itself have no code
            answer = {err = string.find(answer, '^%u+ ') and answer or 'ERR ' .. answer}
        end
        answers[#answers + 1], at = answer, last + 1
    end
    return answers
end
