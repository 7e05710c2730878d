-- SPDX-License-Identifier: Apache-2.0
-- memory_excess.lua - returns by how many bytes Redis exceeds this share of its maxmemory, and that maxmemory. Both are
-- 0 if INFO is refused.
return function(share)
    local info = redis.pcall('INFO', 'memory')
    local function read(field)
        return type(info) == 'string' and tonumber(string.match(info, '\n' .. field .. ':(%d+)')) or 0
    end
    return read('used_memory') - read('mem_not_counted_for_evict') - read('maxmemory') * share, read('maxmemory')
end
