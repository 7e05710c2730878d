# What can be computed. kind_specs describes the kinds and is linked by every
# program; kind_runs does the work, brings the numeric libraries along, and is
# linked by the executor alone (and by the tests). A kind's folder has the same
# two sides: spec (or spec.c) and run (or run.c).
function(files_of out folder)
    list(TRANSFORM ARGN REPLACE "(.+)" "${folder}/\\1.c")
    set(${out} ${ARGN} PARENT_SCOPE)
endfunction()

files_of(matrix_spec matrix/spec
    spec picture intake format npy_stream npz npy_type cell lookalike margins sample labels
    preamble table reader key literal exact
    origin gather stored notation
    npy operand plan mosaic render)
files_of(image_spec image/spec spec ops)
files_of(command_spec command/spec spec list entry fill sent data multipart language installed manifest variables build
    in_place)
add_library(kind_specs STATIC kind.c args.c batch.c bind.c decode.c media.c render.c unknown.c
    hash/spec.c spin/spec.c ${matrix_spec} ${image_spec} ${command_spec})
target_link_libraries(kind_specs PUBLIC ground PRIVATE PkgConfig::zlib)

# For the runs of any program.
add_library(kind_raw STATIC raw.c)
target_link_libraries(kind_raw PUBLIC ground)

# The host's cache, which the worker fills with data, and the executor with programs and packages.
files_of(command_cache command/run/files folder unpack cache inventory shared)
add_library(kind_cache STATIC ${command_cache})
target_link_libraries(kind_cache PUBLIC ground sha256)

# Programs of others: linked by the program that runs them.
files_of(command_run command/run run sent build kept integrity locale launch memory failure failed_files collecting
    stop keeping remarks kept_copy disk_fault buffers oom_victim in_place in_place_variables)
files_of(command_guard command/run/guard guard permit grace tree exec warm leftovers handover)
files_of(command_sandbox command/run/sandbox sandbox root root_cache userns host_paths landlock walls
    syscall_proxy descriptors process installation homes)
set_source_files_properties(command/run/sandbox/walls.c PROPERTIES # libseccomp's macros leave a field out
    COMPILE_OPTIONS $<$<C_COMPILER_ID:Clang>:-Wno-missing-field-initializers>)
files_of(command_output command/run/output tail cause signs hint progress answer)
files_of(command_files command/run/files copy filelist data collect state venv platform
    written written_tar lost temporary snapshot)
# The builder's program with the packer, as a zip file in an array.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
set(packer_folder ${PROJECT_SOURCE_DIR}/clients/python/millrace/packer)
file(GLOB builder_sources CONFIGURE_DEPENDS command/builder/*.py ${packer_folder}/*.py)
add_custom_command(OUTPUT builder.zip DEPENDS ${builder_sources} VERBATIM
    COMMAND Python3::Interpreter -I ${packer_folder}/bundle.py packer.zip
    COMMAND Python3::Interpreter -I ${CMAKE_CURRENT_SOURCE_DIR}/command/builder/bundle.py packer.zip builder.zip)
embed_in(command/run/build.c builder.zip)
add_library(kind_command STATIC ${command_run} ${command_guard} ${command_sandbox} ${command_output} ${command_files})
target_link_libraries(kind_command PUBLIC kind_cache kind_raw kind_specs PRIVATE sha256 voucher PkgConfig::libseccomp)

files_of(matrix_run matrix/run
    run product source philox blas blocks integer overflow probe verify deliver result)
set(run_sources task.c crew.c hash/run/run.c hash/run/chains.c hash/run/avx512.c spin/run.c ${matrix_run})
# Loops over whole operands: worth what the compiler can do with vectors. Those of probe.c live on what is kept in
# registers, which GCC does for these CPUs only if it thinks of one with such vectors.
set(vector_options "$<$<CONFIG:RelWithDebInfo,Release>:-O3>")
set_source_files_properties(matrix/run/source.c matrix/run/integer.c matrix/run/probe.c PROPERTIES
    COMPILE_OPTIONS "${vector_options}")
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
    set_source_files_properties(matrix/run/probe.c PROPERTIES
        COMPILE_OPTIONS "${vector_options};-ffp-contract=fast;-mtune=icelake-server")
endif()
add_library(kind_runs STATIC ${run_sources})
# The same with a product that goes wrong once, for the tests.
add_library(kind_runs_flip STATIC EXCLUDE_FROM_ALL ${run_sources})
target_compile_definitions(kind_runs_flip PRIVATE MILLRACE_FLIP)
foreach(library IN ITEMS kind_runs kind_runs_flip)
    target_link_libraries(${library} PUBLIC kind_raw kind_specs PRIVATE matrix_library PkgConfig::libcrypto m)
endforeach()

# Images, with a library that takes time to load: linked by a program of its own.
files_of(image_run image/run run decode samples colours bands gamma chain encode lossless sniff prepare
    metadata/metadata metadata/exif metadata/tiff metadata/jpeg metadata/png metadata/webp metadata/xmp
    metadata/resources metadata/previews)
add_library(kind_image STATIC ${image_run})
target_link_libraries(kind_image PUBLIC kind_raw kind_specs PRIVATE PkgConfig::vips PkgConfig::libturbojpeg
    PkgConfig::zlib m)
