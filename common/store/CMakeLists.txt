# The records in Redis. hiredis is included here and nowhere else.
set(scripts boot create accept outbox outbox_take outbox_done get read cancel retry replay pull pulled overdue blobs_needed stats
    claim renew finish split fail drain beat idle_slots leave set_make set_get set_ends set_close list counts audit lost quota accounts
    discard reclaim spent work say hear said workers set_list set_states tile_states history_note history events act pause why
    bundle_create group_order join
    bundle readers buried environments reuse callback_take callback_done callback_pause schedule due lanes)
set(texts ${CMAKE_CURRENT_SOURCE_DIR}/lua/lib.lua ${CMAKE_CURRENT_SOURCE_DIR}/lua/rare.lua
    ${CMAKE_CURRENT_SOURCE_DIR}/lua/group.lua ${CMAKE_CURRENT_SOURCE_DIR}/lua/set.lua
    ${CMAKE_CURRENT_SOURCE_DIR}/lua/find.lua ${CMAKE_CURRENT_SOURCE_DIR}/lua/fetched.lua)
foreach(name IN LISTS scripts)
    list(APPEND texts ${CMAKE_CURRENT_SOURCE_DIR}/lua/${name}.lua)
endforeach()
list(JOIN scripts "," scripts_comma)
set(made ${CMAKE_CURRENT_BINARY_DIR}/made/common/store)
add_custom_command(
    OUTPUT ${made}/store_scripts.c ${made}/store_scripts.h
    COMMAND ${CMAKE_COMMAND} -E make_directory ${made}
    COMMAND ${CMAKE_COMMAND} -DOUT=${made}/store_scripts -DLUA=${CMAKE_CURRENT_SOURCE_DIR}/lua
            -DSCRIPTS=${scripts_comma} -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
    DEPENDS ${texts} embed.cmake
    VERBATIM)

add_library(store STATIC store.c boot.c adapter.c secure.c call.c ring.c reply.c subscribe.c notice.c url.c calls_gateway.c
    calls_group.c calls_said.c calls_programs.c calls_act.c calls_callback.c calls_verbs.c calls_worker.c calls_bundle.c calls_lanes.c
    calls_quota.c tally.c
    ${made}/store_scripts.c ${made}/store_scripts.h)
target_include_directories(store PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/made)
target_link_libraries(store PUBLIC PkgConfig::libuv ground PRIVATE tls PkgConfig::hiredis)
