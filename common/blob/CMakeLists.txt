# Blob storage: a directory, or a gateway's /blobs. Only remote.c uses libcurl.
add_library(blob STATIC blob.c pool.c writer.c dir.c digest.c draft.c sum.c sweep.c senders.c space.c remote.c)
target_link_libraries(blob PUBLIC ground PkgConfig::libuv PRIVATE curl_loaded PkgConfig::libcrypto PkgConfig::jansson)
