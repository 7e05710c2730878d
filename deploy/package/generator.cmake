# Read by cpack, once for each package format.
set(CPACK_SET_DESTDIR ON) # the units get the installed paths of the programs, not the staging paths
if(CPACK_GENERATOR STREQUAL "DEB")
    set(CPACK_INSTALL_PREFIX /usr)
    list(GET CPACK_INSTALL_CMAKE_PROJECTS 0 build)
    list(APPEND CPACK_INSTALL_CMAKE_PROJECTS ${build} millrace settings /)
    set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_CURRENT_LIST_DIR}/debian.cmake)
else()
    set(CPACK_INSTALL_PREFIX /usr/local)
endif()
