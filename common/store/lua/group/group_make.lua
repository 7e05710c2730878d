#!lua
-- SPDX-License-Identifier: Apache-2.0
-- uses: groups
-- group_make(epoch, group, name, retention[, callback[, on_fail]]): creates an open group; idempotent. Returns ok and
-- groups().view. Refused when memory is full.
groups().make(ARGV[2], ARGV[3], ARGV[4], ARGV[5] or '', ARGV[6])
return groups().view(ARGV[2], {'ok'}, ARGV[4])
