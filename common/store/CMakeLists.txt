# The records in Redis. hiredis is included here and nowhere else.
file(GLOB texts CONFIGURE_DEPENDS lua/*/*.lua)
set(library ${CMAKE_CURRENT_BINARY_DIR}/library)
add_custom_command(
    OUTPUT ${library}.c ${library}.lua
    COMMAND ${CMAKE_COMMAND} -DOUT=${library} -DLUA=${CMAKE_CURRENT_SOURCE_DIR}/lua
            -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
    DEPENDS ${texts} embed.cmake scripts.def
    VERBATIM)

add_library(store STATIC store.c boot.c adapter.c secure.c call.c ring.c reply.c subscribe.c notice.c url.c calls_lost.c calls_gateway.c
    calls_group.c calls_output.c calls_tasks.c calls_worker.c calls_bundle.c calls_lanes.c calls_quota.c tally.c held.c guard.c
    merge.c request.c wait.c ${library}.c)
target_link_libraries(store PUBLIC PkgConfig::libuv ground PRIVATE tls PkgConfig::hiredis)
