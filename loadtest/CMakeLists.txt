# The benchmarks' programs: floors (the least work that a task needs with the same libraries and servers) and load
# generators. They are built with the product's flags, but link none of its code except where noted.
add_library(loadtest_tool STATIC tool.c client.c)
target_link_libraries(loadtest_tool PUBLIC m)

add_executable(floor_broker floor_broker.c amqp_link.c)
target_link_libraries(floor_broker PRIVATE loadtest_tool PkgConfig::librabbitmq Threads::Threads)

add_executable(floor_http floor_http.c listener.c)
target_link_libraries(floor_http PRIVATE loadtest_tool PkgConfig::libmicrohttpd)

foreach(name IN ITEMS floor_gateway floor_worker)
    add_executable(${name} ${name}.c amqp_link.c records.c)
    target_link_libraries(${name} PRIVATE loadtest_tool PkgConfig::librabbitmq PkgConfig::hiredis)
endforeach()
target_sources(floor_gateway PRIVATE listener.c)
target_link_libraries(floor_gateway PRIVATE PkgConfig::libmicrohttpd)

add_executable(floor_hash floor_hash.c)
target_link_libraries(floor_hash PRIVATE loadtest_tool PkgConfig::libcrypto)

add_executable(floor_dgemm floor_dgemm.c)
target_link_libraries(floor_dgemm PRIVATE loadtest_tool PkgConfig::openblas)

add_executable(load_submit load_submit.c)
target_link_libraries(load_submit PRIVATE loadtest_tool)

add_executable(load_latency load_latency.c)
target_link_libraries(load_latency PRIVATE loadtest_tool)

add_library(slow_disk MODULE slow_disk.c)
set_target_properties(slow_disk PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

# Simulates many workers, with the worker's own store client.
add_executable(load_workers load_workers.c)
target_link_libraries(load_workers PRIVATE loadtest_tool store)

# Large bodies. They link common/numtext, a wrapper of to_chars, because the speed of to_chars is the floor.
add_library(loadtest_large STATIC text.c bare.c from_chars.cc ${CMAKE_SOURCE_DIR}/common/numtext.cc)
target_link_libraries(loadtest_large PUBLIC loadtest_tool)

foreach(name IN ITEMS floor_text floor_copy floor_sendfile load_large load_beside)
    add_executable(${name} ${name}.c)
    target_link_libraries(${name} PRIVATE loadtest_large)
endforeach()

add_executable(floor_product floor_product.c)
target_link_libraries(floor_product PRIVATE loadtest_large PkgConfig::openblas)

# Measures the check of a matrix product, with the executor's own code.
add_executable(cost_verify cost_verify.c)
target_link_libraries(cost_verify PRIVATE loadtest_tool kind_runs PkgConfig::openblas)

# Measures the SHA-512 chains, with the executor's own code.
add_executable(cost_chains cost_chains.c)
target_link_libraries(cost_chains PRIVATE loadtest_tool kind_runs)
