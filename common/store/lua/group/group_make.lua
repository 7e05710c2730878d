#!lua
-- SPDX-License-Identifier: Apache-2.0
-- uses: groups
-- set_make(epoch, group, name, retention[, callback[, on_fail]]): a group of a client's jobs, open. Again is the
-- same. Answers ok and what set.lua's view lists. Refuses when memory is full.
groups().make(ARGV[2], ARGV[3], ARGV[4], ARGV[5] or '', ARGV[6])
return groups().view(ARGV[2], {'ok'}, ARGV[4])
