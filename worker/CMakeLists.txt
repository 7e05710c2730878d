# The supervisor. worker_core: what needs neither broker nor store, which the unit tests link.
set(core inbox/consume_pick.c process/cpus.c process/goods.c process/kernel.c process/order.c process/outcome.c
    process/programs.c report/pod.c report/probe.c)
add_library(worker_core STATIC ${core})
target_link_libraries(worker_core PUBLIC kind_specs blob ground PRIVATE curl_loaded evictor)
target_include_directories(worker_core PRIVATE ${libmicrohttpd_INCLUDE_DIRS})

file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.c inbox/*.c objects/*.c process/*.c report/*.c slot/*.c)
list(REMOVE_ITEM sources ${core})
add_executable(millrace-worker ${sources})
target_link_libraries(millrace-worker PRIVATE worker_core reclaim unbundle broker store blob s3 curl_loaded kind_specs ground
    base64 kind_cache voucher PkgConfig::libuv m)
install(TARGETS millrace-worker RUNTIME)
install_manual(millrace-worker 8 --man)

if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/executor/CMakeLists.txt)
    add_subdirectory(executor)
endif()
