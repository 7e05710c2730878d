-- SPDX-License-Identifier: Apache-2.0
-- Returns the ms for which a claim must wait before it takes a job over, because the owner may be returning from an
-- outage; nil if it need not. contact: the claimant's {since, due, was_broken, is_local} (store_worker.h).
return function(key, now, claimant, lease_ms, contact)
    local RECONNECT_MS = 5000 -- for a worker to find a server that is back (store.c)
    local RENEW_MS, SILENT_MS = 1000, 5000 -- between two renewals; without one, the owner counts as silent
    local EXTENSIONS_MAX = 4 -- without a renewal; or a flapping link would keep a dead worker's job for ever
    local LOCAL_LEASES = 3
    local since, due, was_broken, is_local = unpack(contact)
    if now > due or now < since then -- the claimant has no contact yet, or has not noticed its break
        since, was_broken = now, was_broken or since > 0
    end
    local r = call('HMGET', key, 'lease', 'extended', 'owner')
    local lease, count = tonumber(r[1]), tonumber(string.match(r[2] or '', '^' .. r[1] .. ' (%d+)$')) or 0
    local renewed = count == 0 and lease - lease_ms or 0 -- in the future if the owner has a longer lease

    -- A renewal right after an outage proves nothing: it may have waited in the socket of a frozen Redis.
    local function has_owner_reported()
        if was_broken then
            return renewed > since + SILENT_MS and renewed <= now
        end
        -- A new worker often replaces one that was killed a moment ago, and must not wait for that one.
        return renewed > math.max(since - SILENT_MS, (call('GET', 'work:returned') or 0) + RENEW_MS)
    end

    local function host_of(slot)
        return string.match(slot, '^(.*)%-%d+%-%w+%-%d+$')
    end

    local till = since + lease_ms + RECONNECT_MS
    if now < till and not has_owner_reported() then
        if count > 0 and lease > now then
            return lease - now
        elseif count < EXTENSIONS_MAX then -- older and foreign workers respect the longer lease, too
            lease = string.format('%d', math.max(lease, till))
            call('HSET', key, 'lease', lease, 'extended', lease .. ' ' .. count + 1)
            return lease - now
        end
    end

    -- A worker on the machine of Redis does not notice when that machine loses its network. It leaves the lease as it
    -- is and waits only briefly each time, so that a worker elsewhere can take the job of one that has died.
    local left = lease + LOCAL_LEASES * lease_ms - now
    if is_local and left > 0 and now - renewed > SILENT_MS and host_of(r[3]) ~= host_of(claimant) then
        call('HSET', key, 'awaited-at', now) -- tells lost.lua that the job has a message
        return math.min(left, SILENT_MS)
    end
    return nil
end
