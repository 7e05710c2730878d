# The command-line client. map/core needs no gateway, so it is a library that the unit tests link too.
add_library(scratch STATIC scratch.c)
target_link_libraries(scratch PUBLIC ground)
set(core target pages plan nameset names choice walk prefix outputs journal state batch record
    causes halt joblog html timeline)
list(TRANSFORM core REPLACE "(.+)" "map/core/\\1.c")
add_library(map_core STATIC markers.c progress.c query.c replace.c ${core})
target_link_libraries(map_core PUBLIC scratch ground base64 sha256 PkgConfig::jansson)
# Likewise the parts of `millrace place` that need no kubectl.
add_library(place_core STATIC place/quantity.c place/cluster.c place/batch.c place/fit.c place/pack.c place/render.c
    place/explain.c table.c)
target_link_libraries(place_core PUBLIC ground PkgConfig::jansson)
# Likewise the packer behind --with.
add_library(pack_core STATIC program/pack.c program/editable.c program/ignore.c program/omitted.c program/file_list.c
    program/secrets.c program/split.c program/tar_stream.c program/tracked.c)
target_link_libraries(pack_core PUBLIC ground)
# Likewise how `millrace sweep` turns its arguments into command lines.
add_library(sweep_core STATIC sweep/command_line.c sweep/csv.c sweep/grid.c sweep/placeholder.c sweep/template.c
    sweep/numbers.c ranges.c values.c)
target_link_libraries(sweep_core PUBLIC scratch ground PkgConfig::jansson)
# Likewise the scanners of commands and scripts.
file(GLOB scanners CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} program/preflight/scan_*.c)
list(APPEND scanners program/preflight/mentions.c program/preflight/names.c)
add_library(scan_core STATIC ${scanners})
target_link_libraries(scan_core PUBLIC ground PkgConfig::jansson)
# The packer of virtual environments is written in Python, and embedded as a zip file.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
set(packer ${CMAKE_SOURCE_DIR}/clients/python/millrace/packer)
file(GLOB packer_sources CONFIGURE_DEPENDS ${packer}/*.py)
add_custom_command(OUTPUT packer.zip DEPENDS ${packer_sources} VERBATIM
    COMMAND Python3::Interpreter -I ${packer}/bundle.py packer.zip)
embed_in(program/packer.c packer.zip)
file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} client/*.c results/*.c
    results/files/*.c verbs/*.c map/run/*.c program/preflight/*.c)
list(REMOVE_ITEM sources ${scanners})
add_executable(millrace main.c line.c help.c interrupt.c messages.c patience.c ${sources} map/map.c place/place.c
    place/kubectl.c program/build.c program/job_spec.c program/package_list.c program/packages.c program/packer.c
    cache.c durable.c program/addresses.c program/data.c program/package_python.c program/in_place.c sweep/in_place.c
    program/send.c program/patch.c program/variables.c program/venv.c)
target_link_libraries(millrace PRIVATE map_core place_core pack_core scan_core sweep_core ground sha256 voucher
    PkgConfig::libcurl)
target_sources(millrace PRIVATE sweep/params.c sweep/runs.c sweep/sources.c sweep/submit.c sweep/sweep.c
    sweep/braces.c sweep/rows.c sweep/unquoted.c sweep/uses.c program/habits.c program/inherit.c program/lacks.c
    program/sbatch.c program/zone.c)

install_manual(millrace 1 man)
# The program prints its own shell completion scripts.
set(printed ${CMAKE_CURRENT_BINARY_DIR})
add_custom_command(OUTPUT ${printed}/millrace.bash ${printed}/_millrace ${printed}/millrace.fish
    COMMAND millrace completion bash > ${printed}/millrace.bash
    COMMAND millrace completion zsh > ${printed}/_millrace
    COMMAND millrace completion fish > ${printed}/millrace.fish
    DEPENDS millrace VERBATIM)
add_custom_target(millrace-completion ALL DEPENDS ${printed}/millrace.bash)

install(TARGETS millrace RUNTIME)
install(FILES ${printed}/millrace.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME millrace)
install(FILES ${printed}/_millrace DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/site-functions)
install(FILES ${printed}/millrace.fish DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d)

# `millrace up`, `down` and `join` run launcher/fleet, whose layout.py describes these paths.
install(DIRECTORY ${PROJECT_SOURCE_DIR}/launcher/fleet DESTINATION share/millrace
    PATTERN __pycache__ EXCLUDE PATTERN README.md EXCLUDE PATTERN demo*.py EXCLUDE PATTERN lines.py EXCLUDE
    PATTERN redis-repair EXCLUDE)
install(PROGRAMS ${PROJECT_SOURCE_DIR}/launcher/fleet/lines.py ${PROJECT_SOURCE_DIR}/launcher/fleet/redis-repair
    DESTINATION share/millrace/fleet)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/clients/python/millrace DESTINATION share/millrace/python
    PATTERN __pycache__ EXCLUDE)
install(FILES ${PROJECT_SOURCE_DIR}/common/settings.def DESTINATION share/millrace)
# In the build folder they follow links: to the source, and to the interpreter of a conda environment with the servers.
# The first is relative, so that it also holds where the checkout is mounted at another path.
file(REAL_PATH ${PROJECT_SOURCE_DIR}/launcher/fleet launcher)
file(REAL_PATH ${PROJECT_BINARY_DIR} build_folder)
cmake_path(RELATIVE_PATH launcher BASE_DIRECTORY ${build_folder})
file(CREATE_LINK ${launcher} ${PROJECT_BINARY_DIR}/launcher SYMBOLIC)
cmake_path(GET Python3_EXECUTABLE PARENT_PATH python_folder)
if(EXISTS ${python_folder}/../lib/rabbitmq/sbin)
    file(CREATE_LINK ${Python3_EXECUTABLE} ${PROJECT_BINARY_DIR}/launcher-python SYMBOLIC)
endif()
