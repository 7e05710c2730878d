#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- environments(epoch[, name, versions]..): notes what a worker found of its environments, a JSON object each, in
-- place of what another one has found before. Answers ok, and name and versions of all that are known.
for i = 2, #ARGV, 2 do
    call('HSET', 'environments', ARGV[i], ARGV[i + 1])
end
local answer = {'ok'}
for _, text in ipairs(call('HGETALL', 'environments')) do
    answer[#answer + 1] = text
end
return answer
