-- SPDX-License-Identifier: Apache-2.0
-- job_records.lua - the options and the Idempotency-Key of a new or restored record.
local t = {}

-- Writes the job's options (label, ..) to its record. Returns its `ties` if an option needs them.
function t.save_options(key, options)
    local fields = {}
    for name, value in pairs(options) do
        fields[#fields + 1], fields[#fields + 2] = name, value
    end
    if fields[1] then
        call('HSET', key, unpack(fields))
    end
    if options.after then
        call('HSET', key, 'waits', options.after)
    end
    if needs_ties(options) then
        call('HSET', key, 'ties', 1)
        return '1'
    end
end

-- Returns whether a gateway of release 0.5.0 has made another job for a repeat of this job's submit.
local function was_submitted_again(id, b)
    local other = b.idem ~= '' and string.sub(b.idem, 1, 6) ~= 'reuse:' and call('GET', 'idem:' .. b.idem)
    return other and call('EXISTS', 'work:repeated:' .. id) == 1 and
        call('HGET', 'job:' .. other, 'digest') == b.digest
end

-- For a message of another epoch whose job has no record: returns whether Redis may have lost the record. A foreign
-- or replayed dead message has the epoch 0, and is a new job. b: the message's decoded `born`.
function t.may_be_lost(id, msg_epoch, b)
    return (msg_epoch == '0' or not removed.has(id, b)) and not was_submitted_again(id, b)
end

-- Gives a restored job its Idempotency-Key back, unless another job has taken it since.
function t.restore_key(id, b)
    if b.idem ~= '' then
        call('HSET', 'job:' .. id, 'idem', b.idem, 'digest', b.digest)
        drop_request(id)
        local other = call('GET', 'idem:' .. b.idem)
        if not other or other == id or call('EXISTS', 'job:' .. other) == 0 then
            call('SET', 'idem:' .. b.idem, id)
        end
    end
end

return t
