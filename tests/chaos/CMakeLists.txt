# Builds the gateway and the worker with fault points (common/faultpoint.h) into a separate folder.
sources_of(millrace-api sources)
add_executable(chaos-api ${sources} faultpoint.c)
target_link_libraries(chaos-api PRIVATE gateway_libraries)
sources_of(millrace-worker sources)
add_executable(chaos-worker ${sources} faultpoint.c)
target_link_libraries(chaos-worker PRIVATE worker_core reclaim unbundle broker store blob s3 curl_loaded kind_specs ground
    base64 kind_cache voucher PkgConfig::libuv m)
foreach(name IN ITEMS api worker)
    set_target_properties(chaos-${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/chaos OUTPUT_NAME millrace-${name})
    target_compile_definitions(chaos-${name} PRIVATE MILLRACE_FAULT_POINTS)
endforeach()
