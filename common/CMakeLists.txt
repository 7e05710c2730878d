# The ground floor: what every program stands on. store and broker each hide
# one library; nobody else links it.
file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.c *.cc job/*.c net/*.c sys/*.c)
list(REMOVE_ITEM sources sha256.c net/tls.c net/curl.c)
add_library(ground STATIC ${sources})
target_link_libraries(ground PUBLIC PkgConfig::jansson PRIVATE PkgConfig::libxxhash ${CMAKE_DL_LIBS})

# SHA-256, for who needs it: libcrypto comes with it.
add_library(sha256 STATIC sha256.c)
target_link_libraries(sha256 PRIVATE PkgConfig::libcrypto)

# TLS for broker and store. libssl costs nothing more: librabbitmq brings it along.
add_library(tls STATIC net/tls.c)
target_link_libraries(tls PUBLIC ground PRIVATE PkgConfig::libssl PkgConfig::libcrypto)

# libcurl without linking it: loaded by who calls curl_load.
add_library(curl_loaded STATIC net/curl.c)
target_link_libraries(curl_loaded PUBLIC ground)
target_include_directories(curl_loaded PUBLIC ${libcurl_INCLUDE_DIRS})

foreach(folder IN ITEMS store broker blob unbundle reclaim)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
        add_subdirectory(${folder})
    endif()
endforeach()
