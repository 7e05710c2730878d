# Packages: `cpack -G DEB` or `cpack -G TGZ` in the build folder. docs/reference/installation.md lists their contents.
set(MILLRACE_MAINTAINER "Millrace maintainers <maintainers@millrace.invalid>" CACHE STRING "The package's maintainer")
# A package needs the libraries of the Debian release that built it. The ~ sorts its version below an official Debian
# package, and the package for Debian 12 below that for Debian 13.
cmake_host_system_information(RESULT system QUERY DISTRIB_INFO)
set(system ${system_ID}${system_VERSION_ID})

# Only a package writes to /etc: `cmake --install` installs the same files as examples.
install(FILES ${settings} DESTINATION /etc/millrace COMPONENT settings EXCLUDE_FROM_ALL)

set(CPACK_PACKAGE_NAME millrace)
set(CPACK_PACKAGE_VERSION ${PROJECT_VERSION})
set(CPACK_PACKAGE_CONTACT ${MILLRACE_MAINTAINER})
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "fleet for CPU-bound jobs: gateway, workers and clients")
set(CPACK_PACKAGE_DESCRIPTION "Millrace accepts jobs over HTTP: products of large matrices, image rotation and
scaling, and your own programs run on files. A gateway queues the jobs in
RabbitMQ and keeps their state in Redis; workers on any number of hosts run them
in sandboxed processes. An accepted job is not lost.")
set(CPACK_PACKAGE_FILE_NAME millrace-${PROJECT_VERSION}-${system}-${CMAKE_SYSTEM_PROCESSOR})
set(CPACK_STRIP_FILES ON)
set(CPACK_VERBATIM_VARIABLES ON)
set(CPACK_PROJECT_CONFIG_FILE ${CMAKE_CURRENT_LIST_DIR}/generator.cmake)

set(debian ${CMAKE_CURRENT_LIST_DIR}/debian)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_RELEASE 1~${system})
set(CPACK_DEBIAN_PACKAGE_SECTION net)
set(CPACK_DEBIAN_COMPRESSION_TYPE xz)
# dpkg-shlibdeps finds libcurl and libmicrohttpd too: a worker loads them at run time, but the client and the gateway in
# the same package link them. systemd is needed to create the user and the folders. The Python
# client runs functions with cloudpickle, and `millrace up` makes certificates with openssl.
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_DEPENDS "systemd, python3 (>= 3.11), python3-cloudpickle, openssl")
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS "locales-all, python3-numpy, tzdata")
# Only suggested, because one host of a fleet runs the servers for all. Debian starts them when they are installed,
# and an upgrade installs new recommendations.
set(CPACK_DEBIAN_PACKAGE_SUGGESTS "rabbitmq-server, redis-server (>= 5:7)")
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${debian}/postinst ${debian}/prerm ${debian}/postrm ${debian}/conffiles)
include(CPack)
