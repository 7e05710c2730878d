# Embeds the Lua scripts in the programs: cmake -DOUT=BASE -DLUA=FOLDER -P embed.cmake
# writes BASE.h (enum script) and BASE.c (the texts, and their SHA-1 sums for EVALSHA).
# The text of a script is its shebang line, lib.lua, the libraries that its line `-- uses:` names and those that they
# name (sorted, each once), and the rest of the script. boot.lua has no libraries.
# Each script that a line `-- runs:` names is included before the rest, with its libraries, as scripts.NAME(ARGV).
# A script gets only what it declares: all scripts stay in the memory of Redis' Lua, whose garbage collector walks
# through them, and every job pays for that.
cmake_minimum_required(VERSION 4.4)
file(GLOB paths ${LUA}/*/*.lua)
list(FILTER paths EXCLUDE REGEX "/lib/[^/]*$")

# The log field `script` keeps the names that these scripts had in released versions.
set(logged_bulk act)
set(logged_count_dead buried)
set(logged_history_append history_note)
set(logged_output_append say)
set(logged_output_archive said)
set(logged_output_read hear)
set(logged_tasks work)
foreach(verb IN ITEMS close ends get list make states)
    set(logged_group_${verb} set_${verb})
endforeach()

# Sets `names` to the words of the file's line `-- KEYWORD:`.
function(read_names path keyword)
    file(STRINGS ${path} line REGEX "^-- ${keyword}: " LIMIT_COUNT 1)
    string(REPLACE "-- ${keyword}: " "" line "${line}")
    string(REPLACE " " ";" names "${line}")
    set(names ${names} PARENT_SCOPE)
endfunction()

# Adds the libraries that a file declares, directly or not, to the list `used`.
function(add_used path)
    read_names(${path} uses)
    foreach(name IN LISTS names)
        if(NOT name IN_LIST used)
            list(APPEND used ${name})
            add_used(${LUA}/lib/${name}.lua)
        endif()
    endforeach()
    set(used ${used} PARENT_SCOPE)
endfunction()

# A replay runs each script with this first line: a full Redis must not refuse what it had confirmed before.
set(replay_shebang "#!lua flags=allow-oom")

file(READ ${CMAKE_CURRENT_LIST_DIR}/scripts.def table)
set(enum "")
set(rows "")
foreach(path IN LISTS paths)
    cmake_path(GET path STEM name)
    if(NOT table MATCHES "\nSCRIPT\\(${name},")
        message(FATAL_ERROR "${name}.lua has no row: add one to common/store/scripts.def")
    endif()
    if(NOT DEFINED logged_${name})
        set(logged_${name} ${name})
    endif()
    file(READ ${path} text)
    if(NOT name STREQUAL "boot")
        string(FIND "${text}" "\n" end)
        math(EXPR end "${end} + 1")
        string(SUBSTRING "${text}" 0 ${end} shebang)
        string(SUBSTRING "${text}" ${end} -1 body)
        set(used "")
        add_used(${path})
        read_names(${path} runs)
        set(inner "")
        foreach(script IN LISTS names)
            file(GLOB inner_path ${LUA}/*/${script}.lua)
            add_used(${inner_path})
            file(READ ${inner_path} part)
            string(APPEND inner "${script} = function(ARGV)\n--${part}end,\n") # its shebang becomes a comment
        endforeach()
        if(inner)
            set(body "local scripts = {\n${inner}}\n${body}")
        endif()
        list(SORT used)
        set(text "${shebang}")
        foreach(library IN ITEMS lib ${used})
            file(READ ${LUA}/lib/${library}.lua part)
            string(APPEND text "${part}")
        endforeach()
        string(APPEND text "${body}")
    endif()
    string(SHA1 sha "${text}")
    string(REGEX REPLACE "^#![^\n]*" "${replay_shebang}" replay_text "${text}")
    string(SHA1 replay_sha "${replay_text}")
    string(LENGTH "${text}" length)
    string(HEX "${text}" hex)
    string(REGEX REPLACE "(..)" "0x\\1," hex "${hex}")
    string(REGEX REPLACE "(0x..,0x..,0x..,0x..,0x..,0x..,0x..,0x..,0x..,0x..,0x..,0x..,0x..,0x..,0x..,0x..,)" "\\1\n" hex "${hex}")
    string(APPEND enum "    SCRIPT_${name},\n")
    string(APPEND texts "static const char text_${name}[] = {\n${hex}0};\n")
    string(APPEND rows "    {\"${logged_${name}}\", \"${sha}\", \"${replay_sha}\", text_${name}, ${length}},\n")
endforeach()
file(WRITE ${OUT}.h "/* made by embed.cmake */\nenum script {\n${enum}    SCRIPT_COUNT\n};
#define SCRIPT_REPLAY_SHEBANG \"${replay_shebang}\"\n")
file(WRITE ${OUT}.c "/* made by embed.cmake */\n#include \"common/store/internal.h\"\n\n${texts}
const struct script_text scripts[SCRIPT_COUNT] = {\n${rows}};\n")
