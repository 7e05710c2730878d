#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- buried(epoch): a gateway has moved a message to the dead queue. Workers tell of theirs in `beat`.
call('HINCRBY', 'hist', 'dead|count', 1)
return 'ok'
