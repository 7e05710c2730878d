# What an installation needs for Python: the client as a wheel, and millrace-enable-python with the files that it copies.
# The script finds those by their path relative to its own.
find_package(Python3 3.11 REQUIRED COMPONENTS Interpreter)
set(client ${CMAKE_SOURCE_DIR}/clients/python)
set(wheel ${CMAKE_CURRENT_BINARY_DIR}/millrace_fleet-${PROJECT_VERSION}-py3-none-any.whl)
file(GLOB_RECURSE modules CONFIGURE_DEPENDS ${client}/millrace/*.py)
add_custom_command(OUTPUT ${wheel}
    COMMAND ${Python3_EXECUTABLE} -B backend/build_millrace.py ${CMAKE_CURRENT_BINARY_DIR}
    WORKING_DIRECTORY ${client}
    DEPENDS ${modules} ${client}/backend/build_millrace.py ${client}/pyproject.toml ${client}/README.md
    VERBATIM)
add_custom_target(python-wheel ALL DEPENDS ${wheel})

install(FILES ${wheel} environments.json ../systemd/programs.conf DESTINATION share/millrace)
install(PROGRAMS millrace-enable-python DESTINATION sbin)
