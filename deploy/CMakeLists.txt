# Files for systemd. It finds them below the prefixes /usr and /usr/local; for others see docs/reference/installation.md.
# The units contain the programs' absolute paths, and `cmake --install --prefix` may override the build's prefix, so the
# units are generated at install time.
install(CODE "
    get_filename_component(prefix \"\${CMAKE_INSTALL_PREFIX}\" ABSOLUTE BASE_DIR \"\${CMAKE_BINARY_DIR}\")
    set(programs \"\${prefix}/${CMAKE_INSTALL_BINDIR}\")
    foreach(unit IN ITEMS millrace-api.service millrace-worker.service)
        set(file \"\$ENV{DESTDIR}\${prefix}/lib/systemd/system/\${unit}\")
        message(STATUS \"Installing: \${file}\")
        configure_file(\"${CMAKE_CURRENT_SOURCE_DIR}/systemd/\${unit}.in\" \"\${file}\" @ONLY)
    endforeach()")
install(FILES systemd/millrace.sysusers DESTINATION lib/sysusers.d RENAME millrace.conf)
install(FILES systemd/millrace.tmpfiles DESTINATION lib/tmpfiles.d RENAME millrace.conf)
set(settings systemd/common.env systemd/api.env systemd/worker.env)
install(FILES ${settings} systemd/programs.conf DESTINATION ${CMAKE_INSTALL_DOCDIR}/examples)
install(FILES ${CMAKE_SOURCE_DIR}/LICENSE ${CMAKE_SOURCE_DIR}/CHANGELOG.md ${CMAKE_SOURCE_DIR}/SECURITY.md
    package/debian/copyright DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(DIRECTORY ${CMAKE_SOURCE_DIR}/docs DESTINATION ${CMAKE_INSTALL_DOCDIR})
# The pages outside docs/ that the guides and the reference link to.
foreach(folder IN ITEMS api/page deploy/aws deploy/ec2 deploy/hosts examples/clients examples/django
        examples/process examples/python examples/web hpa k8s loadtest)
    install(FILES ${CMAKE_SOURCE_DIR}/${folder}/README.md DESTINATION ${CMAKE_INSTALL_DOCDIR}/${folder})
endforeach()
add_subdirectory(python)
include(package/package.cmake)
