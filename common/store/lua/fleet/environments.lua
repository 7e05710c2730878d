#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- environments(epoch[, name, versions]..): stores the versions (a JSON object) that a worker found in each of its
-- environments, replacing earlier ones. Returns ok, then name and versions of all known environments.
-- The name NAME/platform holds the platform of the environment NAME.
for i = 2, #ARGV, 2 do
    call('HSET', 'environments', ARGV[i], ARGV[i + 1])
end
local answer = {'ok'}
for _, text in ipairs(call('HGETALL', 'environments')) do
    answer[#answer + 1] = text
end
return answer
