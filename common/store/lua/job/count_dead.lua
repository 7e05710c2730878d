#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- count_dead(epoch): counts a message that a gateway has moved to the dead queue. Workers report theirs in beat.lua.
call('HINCRBY', 'hist', 'dead|count', 1)
return 'ok'
