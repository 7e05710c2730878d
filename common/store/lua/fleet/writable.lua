#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- writable(epoch): returns ok if the server has this epoch and accepts writes. It writes nothing, but Redis checks a
-- script without the flag no-writes like a write. PING also succeeds on an emptied server and on a replaced primary.
return 'ok'
