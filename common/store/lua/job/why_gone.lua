#!lua flags=no-writes
-- SPDX-License-Identifier: Apache-2.0
-- why_gone{id[, sender]}: for a job without a record, returns ok{data}, the words of its 404 if it may have been
-- evicted; otherwise gone. sender: the caller may see only the jobs of this one.
local RESULTS = {fetched = 'had been fetched or deleted', pulled = 'had been pulled',
                 unfetched = 'was past its regular time'}
local is_certain, class, cause = evicted.why(request.id, request.sender or '')
if not class then
    return 'gone'
end
local CERTAIN = 'the job was evicted because %s; its result %s'
local POSSIBLE = 'there is no such job, or its record has expired or was evicted: because %s, a job of this age was ' ..
    'deleted if its result %s'
return {'ok', data = string.format(is_certain and CERTAIN or POSSIBLE, cause, RESULTS[class])}
