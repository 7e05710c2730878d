-- tools/lint.py adds the names of lib/lib.lua, and those of the modules.
std = 'lua51'
read_globals = {'redis', 'cjson', 'cmsgpack', 'struct', 'bit', 'request', 'ARGV'}
globals = {'this_call'}
max_line_length = false
files['**/lib/lib.lua'] = {unused = false} -- the other files use its names
files['**/lib/*.lua'] = {not_globals = {'request', 'ARGV'}}
