# Each test_NAME.c becomes a program and a ctest test of that name.
pkg_check_modules(cmocka IMPORTED_TARGET cmocka)
if(NOT cmocka_FOUND)
    message(STATUS "cmocka is missing: no unit tests")
    return()
endif()

# The tests' tables join string literals, and point into them.
add_compile_options("$<$<C_COMPILER_ID:Clang>:-Wno-string-concatenation;-Wno-string-plus-int>")

file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/test_*.c)
foreach(source IN LISTS sources)
    get_filename_component(name ${source} NAME_WE)
    set(runs kind_runs)
    if(name STREQUAL "test_flip") # defines the bit flip that this variant of the kinds calls
        set(runs kind_runs_flip)
    endif()
    add_executable(${name} ${source})
    target_link_libraries(${name} PRIVATE PkgConfig::cmocka ${runs} kind_specs ground PkgConfig::libcrypto)
    foreach(library IN ITEMS gateway_core worker_core store broker blob map_core place_core kind_command)
        if(TARGET ${library})
            target_link_libraries(${name} PRIVATE ${library})
        endif()
    endforeach()
    add_test(NAME ${name} COMMAND ${name})
    set_tests_properties(${name} PROPERTIES TIMEOUT 600)
endforeach()
target_link_libraries(test_image PRIVATE kind_image)
target_link_libraries(test_s3 PRIVATE s3)
target_link_libraries(test_ticker PRIVATE ticker)
target_link_libraries(test_values PRIVATE sweep_core)
target_sources(test_keyfile PRIVATE ${CMAKE_SOURCE_DIR}/api/auth/auth.c)

# Helpers of tests/behave: one probes the seccomp jail from inside; two run the matrix and quantity parsers on a pipe.
add_executable(jail-probe worker/jail_probe.c ${CMAKE_SOURCE_DIR}/worker/executor/jail.c)
target_link_libraries(jail-probe PRIVATE ground PkgConfig::libseccomp)
add_executable(reader-probe kinds/reader_probe.c)
target_link_libraries(reader-probe PRIVATE kind_specs)
add_executable(quantity-probe clients/quantity_probe.c)
target_link_libraries(quantity-probe PRIVATE place_core)

# Helpers of test_packers.py, test_quoting.py and test_unpacking.py.
add_executable(pack-probe clients/pack_probe.c)
target_link_libraries(pack-probe PRIVATE pack_core)
add_executable(quote-probe kinds/quote_probe.c)
target_link_libraries(quote-probe PRIVATE kind_specs)
add_executable(unpack-probe kinds/unpack_probe.c)
target_link_libraries(unpack-probe PRIVATE kind_command)

# Helper of test_launcher_rules.py and test_machine.py.
add_executable(rules-probe launcher/rules_probe.c)
target_link_libraries(rules-probe PRIVATE ground)

# Helper of test_collect_rules.py.
add_executable(collect-probe clients/collect_probe.c ${CMAKE_SOURCE_DIR}/cli/results/files/verdict.c)
target_link_libraries(collect-probe PRIVATE ground)

# Helpers of tests/deploy/packaging/test_arm64.py, which compares the seccomp filters of two architectures.
add_executable(walls-probe kinds/walls_probe.c)
target_link_libraries(walls-probe PRIVATE kind_command)
add_library(filter_export SHARED kinds/filter_export.c)
target_link_libraries(filter_export PRIVATE PkgConfig::libseccomp)
set_target_properties(filter_export PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
