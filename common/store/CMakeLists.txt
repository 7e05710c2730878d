# The records in Redis. hiredis is included here and nowhere else.
file(GLOB texts CONFIGURE_DEPENDS lua/*/*.lua)
set(made ${CMAKE_CURRENT_BINARY_DIR}/made/common/store)
add_custom_command(
    OUTPUT ${made}/store_scripts.c ${made}/store_scripts.h
    COMMAND ${CMAKE_COMMAND} -E make_directory ${made}
    COMMAND ${CMAKE_COMMAND} -DOUT=${made}/store_scripts -DLUA=${CMAKE_CURRENT_SOURCE_DIR}/lua
            -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
    DEPENDS ${texts} embed.cmake scripts.def
    VERBATIM)

add_library(store STATIC store.c boot.c adapter.c secure.c call.c ring.c reply.c subscribe.c notice.c url.c calls_lost.c calls_gateway.c
    calls_group.c calls_output.c calls_tasks.c calls_worker.c calls_bundle.c calls_lanes.c calls_quota.c tally.c held.c guard.c
    merge.c wait.c ${made}/store_scripts.c ${made}/store_scripts.h)
target_include_directories(store PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/made)
target_link_libraries(store PUBLIC PkgConfig::libuv ground PRIVATE tls PkgConfig::hiredis)
