# The S3 client.
file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.c)
add_library(s3 STATIC ${sources})
target_link_libraries(s3 PUBLIC ground PkgConfig::libuv PRIVATE curl_loaded PkgConfig::libcrypto PkgConfig::expat Threads::Threads)
