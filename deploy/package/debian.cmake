# Adapts the layout of `cmake --install` to Debian's policy. cpack runs this after staging the package's files.
set(share ${CPACK_TEMPORARY_INSTALL_DIRECTORY}/usr/share)
set(doc ${share}/doc/millrace)

file(MAKE_DIRECTORY ${share}/zsh/vendor-completions)
file(RENAME ${share}/zsh/site-functions/_millrace ${share}/zsh/vendor-completions/_millrace)
file(REMOVE_RECURSE ${share}/zsh/site-functions)
file(REMOVE ${doc}/LICENSE) # the copyright file refers to Debian's copy of the licence

# The Python client for the system's python3. Without a RECORD, pip refuses to remove files that belong to dpkg.
set(modules ${CPACK_TEMPORARY_INSTALL_DIRECTORY}/usr/lib/python3/dist-packages)
set(distribution millrace_fleet-${CPACK_PACKAGE_VERSION})
file(ARCHIVE_EXTRACT INPUT ${share}/millrace/${distribution}-py3-none-any.whl DESTINATION ${modules} TOUCH)
file(REMOVE ${modules}/${distribution}.dist-info/RECORD ${modules}/${distribution}.dist-info/LICENSE)
file(WRITE ${modules}/${distribution}.dist-info/INSTALLER "debian\n")
file(REMOVE_RECURSE ${share}/millrace/python/millrace) # the copy that `millrace up` names for PYTHONPATH
file(CREATE_LINK ../../../lib/python3/dist-packages/millrace ${share}/millrace/python/millrace SYMBOLIC)

file(CHMOD ${CPACK_TEMPORARY_INSTALL_DIRECTORY}/etc/millrace/common.env PERMISSIONS OWNER_READ OWNER_WRITE)
file(COPY ${CMAKE_CURRENT_LIST_DIR}/debian/lintian-overrides DESTINATION ${share}/lintian/overrides)
file(RENAME ${share}/lintian/overrides/lintian-overrides ${share}/lintian/overrides/millrace)

# If SOURCE_DATE_EPOCH is set, this is the date of the release.
string(TIMESTAMP now "%a, %d %b %Y %H:%M:%S +0000" UTC)
file(WRITE ${doc}/changelog.Debian "millrace (${CPACK_PACKAGE_VERSION}-${CPACK_DEBIAN_PACKAGE_RELEASE}) stable; urgency=medium

  * The notes of this release and of earlier ones are in changelog.gz.

 -- ${CPACK_PACKAGE_CONTACT}  ${now}
")
file(RENAME ${doc}/CHANGELOG.md ${doc}/changelog)
file(GLOB pages ${share}/man/*/*)
execute_process(COMMAND gzip -9n ${pages} ${doc}/changelog ${doc}/changelog.Debian COMMAND_ERROR_IS_FATAL ANY)
