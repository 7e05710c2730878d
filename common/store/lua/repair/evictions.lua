#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- evictions{}: returns ok{data}, JSON: jobs, the next evicted ones for the caller to log, each [id, class, cause];
-- has_more, if another call is worthwhile at once; pulled_bytes, the memory that pulled results would give up.
local jobs, has_more = evicted.take_unlogged()
return {'ok', data = string.format('{"jobs":%s,"has_more":%s,"pulled_bytes":%d}',
                                   jobs[1] and cjson.encode(jobs) or '[]', tostring(has_more), pulled_jobs.bytes())}
