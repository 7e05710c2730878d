# rabbitmq-c from its source archive, as a static library: conda-forge has no package of it. RABBITMQ_C_ARCHIVE in the
# environment is another URL or absolute path of the same archive. Debian's librabbitmq_VERSION.orig.tar.gz is one.
set(archive https://github.com/alanxz/rabbitmq-c/archive/refs/tags/v0.15.0.tar.gz)
if(NOT "$ENV{RABBITMQ_C_ARCHIVE}" STREQUAL "")
    set(archive $ENV{RABBITMQ_C_ARCHIVE})
endif()
message(STATUS "rabbitmq-c is from ${archive}; if that cannot be fetched, set RABBITMQ_C_ARCHIVE to a copy")

include(FetchContent)
FetchContent_Declare(rabbitmq-c URL ${archive} INACTIVITY_TIMEOUT 60 SYSTEM EXCLUDE_FROM_ALL
    URL_HASH SHA256=7b652df52c0de4d19ca36c798ed81378cba7a03a0f0c5d498881ae2d79b241c2)
block(PROPAGATE rabbitmq-c_SOURCE_DIR)
    set(BUILD_SHARED_LIBS OFF)
    set(ENABLE_SSL_SUPPORT OFF) # common/broker does its own I/O
    FetchContent_MakeAvailable(rabbitmq-c)
endblock()
target_compile_options(rabbitmq-static PRIVATE -w)

add_library(PkgConfig::librabbitmq INTERFACE IMPORTED)
target_link_libraries(PkgConfig::librabbitmq INTERFACE rabbitmq-static)
install(FILES ${rabbitmq-c_SOURCE_DIR}/LICENSE DESTINATION ${CMAKE_INSTALL_DOCDIR} RENAME LICENSE.rabbitmq-c)
