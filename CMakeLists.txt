# Millrace. docs/internals/design.md describes the folders and their dependencies.
cmake_minimum_required(VERSION 4.4)
if(NOT CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR)
    message(FATAL_ERROR "Millrace is a set of programs and has no library to link, so FetchContent and add_subdirectory "
        "do not build it. Build and install it by itself:\n"
        "  cmake -S ${CMAKE_CURRENT_SOURCE_DIR} -B millrace-build -DBUILD_TESTING=OFF\n"
        "  cmake --build millrace-build\n"
        "  cmake --install millrace-build --prefix PREFIX\n"
        "or let ExternalProject_Add do these steps as part of your build; docs/start/install.md has an example.")
endif()
# The version of all programs, packages and images: docs/internals/releasing.md.
project(millrace VERSION 0.7.0 LANGUAGES C CXX)

set(oldest_GNU 16)
set(oldest_Clang 22)
foreach(language IN ITEMS C CXX)
    if(CMAKE_${language}_COMPILER_VERSION VERSION_LESS "${oldest_${CMAKE_${language}_COMPILER_ID}}")
        message(FATAL_ERROR "Millrace needs GCC ${oldest_GNU} or Clang ${oldest_Clang}, or newer, and "
            "${CMAKE_${language}_COMPILER} is ${CMAKE_${language}_COMPILER_VERSION}. Set CC and CXX to newer ones, and "
            "configure with --fresh. Or unset them and use ./run, which provides GCC.")
    endif()
endforeach()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
# CMake ends the RPATH of the build folder with a colon, to leave room for that of the installation. The loader then
# searches the working directory, into which jobs send files. So both get the same RPATH: the folders of the libraries.
set(CMAKE_BUILD_WITH_INSTALL_RPATH ON)
set(CMAKE_INSTALL_RPATH_USE_LINK_PATH ON)

if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
    set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "Debug, Release, RelWithDebInfo or MinSizeRel" FORCE)
    foreach(language IN ITEMS C CXX) # keep assertions, as the preset release does
        set(CMAKE_${language}_FLAGS_RELWITHDEBINFO "-O2 -g" CACHE STRING "With assertions" FORCE)
    endforeach()
endif()
option(BUILD_TESTING "Also build the tests and benchmarks" ON)
option(MILLRACE_WERROR "Treat warnings as errors" OFF)
option(MILLRACE_CONDA "The libraries are from conda-forge" OFF)
set(MILLRACE_BLAS openblas CACHE STRING "The matrix library: openblas or blis")
set_property(CACHE MILLRACE_BLAS PROPERTY STRINGS openblas blis)
set(MILLRACE_SANITIZE "" CACHE STRING "Value for -fsanitize, e.g. address,undefined")

add_compile_options(-Wall -Wextra -Wno-format-zero-length -fno-omit-frame-pointer)
# Otherwise `= {0}` clears only the first member of a union, and no padding. Some structs are compared or sent as bytes.
add_compile_options($<$<C_COMPILER_ID:GNU>:-fzero-init-padding-bits=all>)
if(MILLRACE_WERROR)
    add_compile_options(-Werror)
endif()
if(MILLRACE_SANITIZE)
    add_compile_options(-fsanitize=${MILLRACE_SANITIZE} -fno-sanitize-recover=all)
    add_link_options(-fsanitize=${MILLRACE_SANITIZE})
    # clang reports NULL + 0, which is the end of each empty buffer, and which the standard after C23 defines.
    add_compile_options($<$<C_COMPILER_ID:Clang>:-fno-sanitize=pointer-overflow>)
else()
    # -fhardened leaves out, with a warning, what a distribution's flags have set already, and what needs optimisation.
    set(hardening_GNU -fhardened -Wno-hardened)
    set(hardening_Clang -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3 -D_GLIBCXX_ASSERTIONS -ftrivial-auto-var-init=zero
        -fstack-protector-strong -fstack-clash-protection)
    add_compile_options(${hardening_${CMAKE_C_COMPILER_ID}})
    add_link_options($<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-pie> LINKER:-z,now,-z,relro)
endif()
add_compile_definitions(_GNU_SOURCE MILLRACE_VERSION="${PROJECT_VERSION}")
include_directories(${CMAKE_SOURCE_DIR})

include(GNUInstallDirs)
find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)
foreach(library IN ITEMS hiredis libmicrohttpd gnutls jansson openblas libuv libssl libcrypto libseccomp libxxhash
    libcurl expat vips libturbojpeg zlib glib-2.0)
    pkg_check_modules(${library} REQUIRED IMPORTED_TARGET ${library})
endforeach()
if(MILLRACE_CONDA)
    include(deploy/conda/rabbitmq-c.cmake)
    link_libraries(Threads::Threads rt ${CMAKE_DL_LIBS}) # separate libraries before glibc 2.34
else()
    pkg_check_modules(librabbitmq REQUIRED IMPORTED_TARGET librabbitmq)
    if(NOT MILLRACE_SANITIZE) # the hosts and images have the older runtime of Debian's compiler
        add_link_options($<$<LINK_LANGUAGE:CXX>:-static-libstdc++> -static-libgcc LINKER:--exclude-libs,libstdc++.a)
    endif()
endif()
# Debian 13 deprecates the old path of librabbitmq's headers with a warning, but Debian 12 has only that path.
target_compile_options(PkgConfig::librabbitmq INTERFACE -Wno-cpp)

# BLIS comes in several builds, each in a folder of its own. The pthread build starts threads for every
# call, which the sandbox of the matrix executor does not allow.
add_library(matrix_library INTERFACE)
if(MILLRACE_BLAS STREQUAL "blis")
    foreach(folder IN ITEMS blis-openmp blis-serial blis)
        find_path(BLIS_INCLUDE blis.h PATH_SUFFIXES ${folder})
        find_library(BLIS_LIBRARY blis PATH_SUFFIXES ${folder} NO_CACHE)
        if(BLIS_INCLUDE AND BLIS_LIBRARY)
            break()
        endif()
    endforeach()
    if(NOT BLIS_INCLUDE OR NOT BLIS_LIBRARY)
        message(FATAL_ERROR "MILLRACE_BLAS=blis needs BLIS (Debian: libblis-openmp-dev or libblis-serial-dev)")
    endif()
    target_include_directories(matrix_library INTERFACE ${BLIS_INCLUDE})
    target_compile_definitions(matrix_library INTERFACE MILLRACE_BLIS)
    target_link_libraries(matrix_library INTERFACE ${BLIS_LIBRARY})
elseif(MILLRACE_BLAS STREQUAL "openblas")
    target_link_libraries(matrix_library INTERFACE PkgConfig::openblas)
    # The loader finds Debian's OpenBLAS through its alternatives, which an RPATH would override.
    if(openblas_LIBRARY_DIRS MATCHES "^/usr/lib/[^/]+/openblas-[a-z]+")
        list(APPEND CMAKE_C_IMPLICIT_LINK_DIRECTORIES ${CMAKE_MATCH_0})
        list(APPEND CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES ${CMAKE_MATCH_0})
    endif()
else()
    message(FATAL_ERROR "MILLRACE_BLAS is openblas or blis, not ${MILLRACE_BLAS}")
endif()

# Generates and installs a program's manual page. ARGN: the arguments that make the program print the page.
function(install_manual program section)
    set(page ${CMAKE_CURRENT_BINARY_DIR}/${program}.${section})
    add_custom_command(OUTPUT ${page} COMMAND ${program} ${ARGN} > ${page} DEPENDS ${program} VERBATIM)
    add_custom_target(${program}-manual ALL DEPENDS ${page})
    install(FILES ${page} DESTINATION ${CMAKE_INSTALL_MANDIR}/man${section})
endfunction()

# Lets a source #embed a file that the build of the current folder generates.
function(embed_in source file)
    set_source_files_properties(${source} PROPERTIES OBJECT_DEPENDS ${CMAKE_CURRENT_BINARY_DIR}/${file}
        COMPILE_OPTIONS --embed-dir=${CMAKE_CURRENT_BINARY_DIR})
endfunction()

set(folders common kinds api worker cli deploy)
if(BUILD_TESTING)
    enable_testing()
    list(APPEND folders loadtest tests)
endif()
foreach(folder IN LISTS folders)
    if(EXISTS ${CMAKE_SOURCE_DIR}/${folder}/CMakeLists.txt)
        add_subdirectory(${folder})
    endif()
endforeach()
