#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- output_read{id, after, max_bytes}: returns ok{record; data: about max_bytes of the job's output after the position
-- `after`; has_no_output: its worker reports none}, or gone. Each piece of the output is "ATTEMPT FENCE POSITION
-- LENGTH\n" and its bytes.
local STEP = 32 -- stream entries in one read
local id, after, max_bytes = request.id, tonumber(request.after), tonumber(request.max_bytes)
local job, key = 'job:' .. id, 'said:' .. id
local state, owner, kind = unpack(call('HMGET', job, 'state', 'owner', 'kind'))
if not state or state == 'unconfirmed' then
    return 'gone'
end

local out, size = {}, 0
local run -- consecutive entries of one attempt
local function put_run()
    if run then
        local bytes = table.concat(run.parts)
        out[#out + 1] = string.format('%s %s %.0f %d\n', run.attempt, run.fence, run.from, #bytes) .. bytes
    end
end
repeat
    local entries = call('XRANGE', key, string.format('%.0f-0', after + 1), '+', 'COUNT', STEP)
    for _, entry in ipairs(entries) do
        local last, f = tonumber(string.match(entry[1], '%d+')), entry[2]
        local bytes = f[8]
        if last - #bytes < after then
            bytes = string.sub(bytes, after - last + #bytes + 1)
        end
        if not run or run.fence ~= f[4] or run.last ~= last - #bytes then
            put_run()
            run = {attempt = f[2], fence = f[4], from = last - #bytes, parts = {}}
        end
        run.parts[#run.parts + 1] = bytes
        run.last, after, size = last, last, size + #bytes
        if size >= max_bytes then
            break
        end
    end
until #entries < STEP or size >= max_bytes
put_run()

local has_no_output = false
if state == 'in-progress' and owner and kind == 'command' and call('EXISTS', key) == 0 then
    local worker = call('GET', 'worker:' .. string.gsub(owner, '%-%d+$', ''))
    has_no_output = worker and not cjson.decode(worker).output
end
return {'ok', record = call('HGETALL', job), data = table.concat(out), has_no_output = has_no_output}
