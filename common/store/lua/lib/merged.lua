-- SPDX-License-Identifier: Apache-2.0
-- merged.lua - lets one run of a script serve several calls, which merge.c has merged.
--
-- SCRIPT(epoch, 'merged', count, arguments.., count, arguments.., ..) returns an array with the answer of each call.
-- An error is the answer of the calls that it concerns, and the others go on.
local t = {}

-- Adds an item of the current call to the list with this name, and returns the list. After the last call,
-- write(list, subject) runs once for each list.
function t.share(name, item, write, subject)
    local shares = this_call.shares -- by name, and in the order of first use
    local list = shares[name]
    if not list then
        list = {write = write, subject = subject, calls = {}}
        shares[name], shares[#shares + 1] = list, list
    end
    local n = #list + 1
    list[n], list.calls[n] = item, #this_call.answers + 1
    return list
end

local function error_answer(text)
    return {err = string.find(text, '^%u+ ') and text or 'ERR ' .. text} -- errors of Lua itself have no code
end

-- Runs serve(arguments..) for each call, merged or not, and returns the script's answer.
function t.serve_all(arguments, serve)
    local answers, shares, is_merged, at = {}, {}, arguments[2] == 'merged', 3
    this_call.answers, this_call.shares = answers, shares
    if not is_merged then
        answers[1] = serve(unpack(arguments, 2))
    end
    while is_merged and arguments[at] do
        local last = at + arguments[at]
        local is_ok, answer = pcall(serve, unpack(arguments, at + 1, last))
        answers[#answers + 1], at = is_ok and answer or error_answer(answer), last + 1
    end
    for _, list in ipairs(shares) do
        local is_ok, why = pcall(list.write, list, list.subject)
        for i = 1, is_ok and 0 or #list do
            answers[list.calls[i]] = error_answer(why)
        end
    end
    return is_merged and answers or answers[1]
end

return t
