# Links the Lua files into one function library, and embeds it: cmake -DOUT=BASE -DLUA=FOLDER -P embed.cmake
# writes BASE.lua and BASE.c. The names of the library and of its functions end with a hash of the text, because fleets
# of two versions may share a server, and functions belong to no database.
cmake_minimum_required(VERSION 4.4)
file(READ ${CMAKE_CURRENT_LIST_DIR}/scripts.def table)
file(READ ${LUA}/lib/lib.lua shared)
file(GLOB paths ${LUA}/*/*.lua)
list(REMOVE_ITEM paths ${LUA}/lib/lib.lua)

foreach(path IN LISTS paths)
    cmake_path(GET path STEM name)
    file(READ ${path} text)
    if(path MATCHES "/lib/[^/]*$")
        string(APPEND declarations "local ${name}\n")
        string(APPEND definitions "${name} = (function()\n${text}end)()\n")
    elseif(table MATCHES "\nSCRIPT\\(${name},")
        if(table MATCHES "\nSCRIPT\\(${name}, +read_named,") # in both forms the shebang becomes a comment
            string(APPEND definitions "scripts.${name} = with_names(function(request)\n--${text}end)\n")
        else()
            string(APPEND definitions "scripts.${name} = function(ARGV)\n--${text}end\n")
        endif()
        string(REGEX MATCH "^#!lua flags=([a-z-]+)" shebang "${text}")
        if(shebang)
            string(APPEND registrations "register('${name}', {'${CMAKE_MATCH_1}'})\n")
        else()
            string(APPEND registrations "register('${name}', {})\n")
        endif()
    else()
        message(FATAL_ERROR "${name}.lua has no row: add one to common/store/scripts.def")
    endif()
endforeach()

# Redis offers none of Lua's libraries while it loads one, so the first call runs the definitions.
# A replay has a function of its own: a full Redis must not refuse what it had confirmed before.
set(body "local function define()
${declarations}${shared}${definitions}return serve
end

local serve
local function register(name, flags)
    local function callback(_, arguments)
        serve = serve or define()
        return serve(name, arguments)
    end
    redis.register_function{function_name = name .. '_' .. ID, callback = callback, flags = flags}
    redis.register_function{function_name = name .. '_replay_' .. ID, callback = callback, flags = {'allow-oom'}}
end
${registrations}")
string(SHA256 id "${body}")
string(SUBSTRING ${id} 0 16 id)
file(WRITE ${OUT}.lua "#!lua name=millrace_${id}\nlocal ID = '${id}'\n${body}")
file(WRITE ${OUT}.c "/* made by embed.cmake */
#include \"common/store/internal.h\"

const char library_id[] = \"${id}\";
const char library_text[] = {
#embed \"${OUT}.lua\" suffix(, 0)
};
")
