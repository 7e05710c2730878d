#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- outbox_done(epoch, id, until): removes a published entry. An entry with another reservation is newer, and stays.
if call('ZSCORE', 'outbox', ARGV[2]) == ARGV[3] then
    outbox_entries.drop(ARGV[2])
    enqueued.note(ARGV[2], (clock()))
end
return 'ok'
