-- SPDX-License-Identifier: Apache-2.0
-- Returns by name the text parameters of a job to which its kind gives a meaning. A listed command may declare any
-- name, also `build` or `program`, so of its parameters only `command` counts.
-- json: the parameters of the message, if the caller has it. The record lacks them if Redis lost it.
return function(id, json)
    local r = call('HMGET', 'job:' .. id, 'kind', 'params0', 'params1', 'params2', 'params3', 'params4', 'params5',
                   'params6', 'params7', 'params8', 'params9')
    local recorded, own = '', {}
    for i = 2, #r do
        recorded = recorded .. (r[i] or '')
    end
    local _, all = pcall(cjson.decode, json or recorded) -- a foreign producer may have written anything
    for name, value in pairs(type(all) == 'table' and all or {}) do
        if type(value) == 'string' and (r[1] == 'run' or r[1] == 'command' and name == 'command') then
            own[name] = value
        end
    end
    return own
end
