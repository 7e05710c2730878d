# Blob storage: a directory, a bucket, or a gateway's /blobs.
file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.c)
add_library(blob STATIC ${sources})
target_link_libraries(blob PUBLIC ground PkgConfig::libuv
    PRIVATE s3 curl_loaded PkgConfig::libcrypto PkgConfig::jansson)
