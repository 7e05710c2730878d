# The supervisor. worker_core: what needs neither broker nor store, which the unit tests link.
add_library(worker_core STATIC outcome.c consume_pick.c cpus.c kernel.c order.c goods.c programs.c pod.c probe.c)
target_link_libraries(worker_core PUBLIC kind_specs blob ground PRIVATE curl_loaded)
target_include_directories(worker_core PRIVATE ${libmicrohttpd_INCLUDE_DIRS})

add_executable(millrace-worker main.c slot.c attempt.c said.c usage.c keep.c successor.c child.c consume.c pause.c lanes.c hands.c ahead.c riders.c gather.c bundle.c bundle_round.c bundle_settle.c beat.c environments.c watch.c parts.c memory.c)
target_link_libraries(millrace-worker PRIVATE worker_core reclaim unbundle broker store blob kind_specs ground PkgConfig::libuv m)
target_sources(millrace-worker PRIVATE account.c space.c)
install(TARGETS millrace-worker RUNTIME)
install_manual(millrace-worker 8 --man)

if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/executor/CMakeLists.txt)
    add_subdirectory(executor)
endif()
