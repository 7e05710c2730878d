-- SPDX-License-Identifier: Apache-2.0
-- Returns whether a job with these options must have `ties` 1 in its record.
return function(options)
    return options.callback or options.delay or options.not_before or options.after or options.replaces
end
