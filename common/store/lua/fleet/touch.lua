#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- touch{}: a write that changes nothing; returns ok. In newer versions of Redis, WAIT covers only the caller's own
-- writes. After this one it also covers what the caller has read, such as the end of a job that another has written.
call('SET', 'epoch', this_call.epoch)
return 'ok'
