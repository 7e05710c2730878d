# `ground` is the library that every program links. Only store links hiredis, and only broker links librabbitmq.
file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.c *.cc job/*.c net/*.c sys/*.c)
list(REMOVE_ITEM sources base64.c sha256.c ticker.c net/tls.c net/curl.c net/exchange.c net/evictor.c)
add_library(ground STATIC ${sources})
target_link_libraries(ground PUBLIC PkgConfig::jansson PRIVATE PkgConfig::libxxhash PkgConfig::zlib ${CMAKE_DL_LIBS})

# The ticker and the evictor are separate because programs without libuv link ground too.
add_library(ticker STATIC ticker.c)
target_link_libraries(ticker PUBLIC PkgConfig::libuv)
add_library(evictor STATIC net/evictor.c)
target_link_libraries(evictor PUBLIC ticker ground)

# Base64 and SHA-256 are separate because they need libcrypto.
add_library(base64 STATIC base64.c)
target_link_libraries(base64 PRIVATE ground PkgConfig::libcrypto)
add_library(sha256 STATIC sha256.c)
target_link_libraries(sha256 PRIVATE ground PkgConfig::libcrypto)

# TLS for broker and store. librabbitmq depends on libssl anyway.
add_library(tls STATIC net/tls.c)
target_link_libraries(tls PUBLIC ground PRIVATE PkgConfig::libssl PkgConfig::libcrypto)

# libcurl is not linked: curl_load loads it at run time.
add_library(curl_loaded STATIC net/curl.c net/exchange.c)
target_link_libraries(curl_loaded PUBLIC ground PRIVATE Threads::Threads)
target_include_directories(curl_loaded PUBLIC ${libcurl_INCLUDE_DIRS})

foreach(folder IN ITEMS store broker s3 blob unbundle reclaim voucher)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
        add_subdirectory(${folder})
    endif()
endforeach()
