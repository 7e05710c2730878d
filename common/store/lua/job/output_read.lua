#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- output_read(epoch, id, after, max_bytes): returns ok, the record, about max_bytes of the job's output after the
-- position `after`, and 1 if its worker's release reports no output (else 0). Each piece of the output is "ATTEMPT
-- FENCE POSITION LENGTH\n" and its bytes.
local STEP = 32 -- stream entries in one read
local id, after, max_bytes = ARGV[2], tonumber(ARGV[3]), tonumber(ARGV[4])
local job, key = 'job:' .. id, 'said:' .. id
local r = call('HMGET', job, 'state', 'owner', 'kind')
if not r[1] or r[1] == 'unconfirmed' then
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

local is_unsupported = false
if r[1] == 'in-progress' and r[2] and r[3] == 'command' and call('EXISTS', key) == 0 then
    local worker = call('GET', 'worker:' .. string.gsub(r[2], '%-%d+$', ''))
    is_unsupported = worker and not string.find(worker, '"output":true', 1, true)
end
return {'ok', call('HGETALL', job), table.concat(out), is_unsupported and 1 or 0}
