-- SPDX-License-Identifier: Apache-2.0
-- zset_ranks.lua - positions in a sorted set.
local t = {}

-- Counts the entries before this score and id, which need not be in the set.
function t.count_before(set, score, id)
    local low = call('ZCOUNT', set, '-inf', string.format('(%.0f', score))
    local high = call('ZCOUNT', set, '-inf', score)
    while low < high do
        local middle = math.floor((low + high) / 2)
        if call('ZRANGE', set, middle, middle)[1] < id then
            low = middle + 1
        else
            high = middle
        end
    end
    return low
end

-- Returns the rank of the first entry after this score and id, which need not be in the set; 0 without an id.
function t.rank_after(set, score, id)
    local rank = id and t.count_before(set, score, id) or 0
    return id and call('ZRANGE', set, rank, rank)[1] == id and rank + 1 or rank
end

return t
