-- SPDX-License-Identifier: Apache-2.0
-- Returns what a job of a program wants of its worker, from its record. params: its JSON, if the caller has the message.
--   entry, is_build, has_modules, sender, abi, cores, memory, attempts   from the request
--   in_place     for a job in place: its group or else its id, which stands for its folder
--   learned      the record's field `unfit`, decoded, or nil (unfit.lua)
--   like         a key that is equal for the jobs of one program in one pool
--   queue        the name of its work queue
--   is_queued    its message should be in a work queue
return function(id, params)
    local r = call('HMGET', 'job:' .. id, 'state', 'kind', 'sender', 'abi', 'cores', 'memory', 'unfit', 'waits', 'placed',
                   'group', 'max')
    local recorded = own_params(id) -- `like` must be the same for callers without the message
    local own = params and own_params(id, params) or recorded
    local is_run, queue = r[2] == 'run', queue_of(r[2], r[9])
    local name = own[is_run and 'env' or 'command']
    local in_place = is_run and name == 'in place' and (r[10] or id)
    local like = table.concat({name or '', in_place or recorded.program or '', recorded.packages or '',
                               recorded.build or '', queue or '', r[3] or '', r[4] or '', r[5] or '', r[6] or ''}, ' ')
    return {
        state = r[1], kind = r[2], queue = queue, sender = r[3], abi = r[4], cores = r[5] or nil, memory = r[6],
        entry = name and (is_run and 'environment ' or 'command ') .. name,
        in_place = in_place,
        attempts = tonumber(r[11]),
        is_build = is_run and own.build,
        has_modules = is_run and not own.build and not own.packages,
        learned = r[7] and cjson.decode(r[7]) or nil,
        like = 'work:unfit:' .. redis.sha1hex(like),
        is_queued = r[1] == 'pending' and not r[8],
    }
end
