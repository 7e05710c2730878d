# The gateway. README.md describes its folders.

# The page for browsers, as C arrays.
file(GLOB page_files CONFIGURE_DEPENDS page/*.html page/*.css page/*.js)
add_custom_command(OUTPUT page_files.c DEPENDS page/embed.cmake ${page_files} VERBATIM
    COMMAND ${CMAKE_COMMAND} -DOUT=${CMAKE_CURRENT_BINARY_DIR}/page_files.c "-DFILES=${page_files}"
            -P ${CMAKE_CURRENT_SOURCE_DIR}/page/embed.cmake)
add_library(page_files OBJECT page_files.c)

# GLib is not linked: schedules/zone.c loads it on demand.
add_library(glib_loaded INTERFACE)
target_include_directories(glib_loaded INTERFACE ${glib-2.0_INCLUDE_DIRS})

# The tests' variants of the gateway link these too.
add_library(gateway_libraries INTERFACE)
target_link_libraries(gateway_libraries INTERFACE curl_loaded glib_loaded reclaim store broker blob s3 kind_specs
    base64 evictor ticker ground PkgConfig::libmicrohttpd PkgConfig::gnutls PkgConfig::libcrypto PkgConfig::libuv
    PkgConfig::zlib)

file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.c */*.c)
add_executable(millrace-api ${sources} $<TARGET_OBJECTS:page_files>)
target_link_libraries(millrace-api PRIVATE gateway_libraries)
install(TARGETS millrace-api RUNTIME)
install_manual(millrace-api 8 --man)

# For the unit tests: the modules that need neither an event loop nor servers.
add_library(gateway_core STATIC auth/keyfile.c http/form.c http/origin.c http/proxies.c jobs/forecast.c objects/rules.c
    queue/linger.c repair/findings.c repair/shortage.c results/output_text.c schedules/cron.c schedules/zone.c
    jobs/host_counts.c submit/batch_parser.c blobs/patch_step.c)
target_link_libraries(gateway_core PUBLIC glib_loaded base64 ground PkgConfig::zlib)
