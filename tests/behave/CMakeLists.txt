# Helper programs and libraries for the tests below this folder.
add_executable(broker_driver broker/broker_driver.c)
target_link_libraries(broker_driver broker)
add_executable(blob_driver blob/blob_driver.c)
target_link_libraries(blob_driver blob)
add_library(hanging_dns SHARED broker/hanging_dns.c)
add_library(stopped_clock SHARED store/stopped_clock.c)
add_library(slow_sync SHARED store/slow_sync.c)
target_compile_options(slow_sync PRIVATE -fno-sanitize=all) # Redis has no sanitizer's runtime
target_link_options(slow_sync PRIVATE -fno-sanitize=all)
set_target_properties(hanging_dns stopped_clock slow_sync PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

# An executor that corrupts its first product, which verification must detect.
set(executor ${CMAKE_SOURCE_DIR}/worker/executor)
add_executable(millrace-exec-flip kinds/matrix/flip.c ${executor}/main.c)
target_compile_definitions(millrace-exec-flip PRIVATE MILLRACE_FLIP)
target_link_libraries(millrace-exec-flip PRIVATE executor kind_runs_flip)

# A gateway, worker and executor with one more kind, `sample`, built into a folder of their own. The sources that depend
# on the number of kinds are compiled again.
function(sources_of target out)
    get_target_property(files ${target} SOURCES)
    get_target_property(folder ${target} SOURCE_DIR)
    list(TRANSFORM files PREPEND ${folder}/ REGEX "^[^$]") # skips generator expressions, which are not paths
    set(${out} ${files} PARENT_SCOPE)
endfunction()

set(sample_kinds worker/sample/spec.c ${CMAKE_SOURCE_DIR}/kinds/kind.c ${CMAKE_SOURCE_DIR}/common/config.c)
sources_of(millrace-api sources)
add_executable(sample-api ${sources} ${sample_kinds})
target_link_libraries(sample-api PRIVATE gateway_libraries)
sources_of(millrace-worker sources)
sources_of(worker_core more)
add_executable(sample-worker ${sources} ${more} ${sample_kinds})
target_link_libraries(sample-worker PRIVATE reclaim unbundle broker store blob s3 curl_loaded evictor kind_specs ground
    base64 kind_cache voucher PkgConfig::libuv m)
sources_of(executor sources)
add_executable(millrace-exec-sample worker/sample/main.c ${sources} ${sample_kinds})
target_link_libraries(millrace-exec-sample PRIVATE kind_raw kind_specs ground PkgConfig::libseccomp)
foreach(name IN ITEMS sample-api sample-worker millrace-exec-sample)
    set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/sample)
    target_compile_definitions(${name} PRIVATE MILLRACE_SAMPLE)
endforeach()
set_target_properties(sample-api PROPERTIES OUTPUT_NAME millrace-api)
set_target_properties(sample-worker PROPERTIES OUTPUT_NAME millrace-worker)

# Runs the kind image on one file, inside or outside the sandbox.
add_executable(image_driver kinds/image/image_driver.c)
target_link_libraries(image_driver executor kind_image)

add_executable(s3_driver s3/s3_driver.c)
target_link_libraries(s3_driver s3 Threads::Threads)
