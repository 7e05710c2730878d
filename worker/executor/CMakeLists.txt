# The programs that compute: kinds and the ground floor, nothing that connects. Each is its main and the runs of its
# kinds on what they have in common.
add_library(executor STATIC serve.c pass.c jail.c)
target_link_libraries(executor PUBLIC kind_specs ground PRIVATE PkgConfig::libseccomp)

add_executable(millrace-exec main.c)
target_link_libraries(millrace-exec PRIVATE executor kind_runs)
add_executable(millrace-exec-image image.c)
target_link_libraries(millrace-exec-image PRIVATE executor kind_image)
add_executable(millrace-exec-command command.c)
target_link_libraries(millrace-exec-command PRIVATE executor kind_command)
# With lazy binding, the children of every job would look up the same symbols again.
target_link_options(millrace-exec-command PRIVATE LINKER:-z,now)
install(TARGETS millrace-exec millrace-exec-image millrace-exec-command RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
# The worker's manual page is theirs, too.
foreach(program IN ITEMS millrace-exec millrace-exec-image millrace-exec-command)
    file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/${program}.8 ".so man8/millrace-worker.8\n")
    install(FILES ${CMAKE_CURRENT_BINARY_DIR}/${program}.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)
endforeach()
