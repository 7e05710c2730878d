# The tests in C: a program per file, known to ctest. Those in Python are found
# by pytest; tools/suite runs both.
foreach(folder IN ITEMS unit fuzz behave chaos)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
        add_subdirectory(${folder})
    endif()
endforeach()
include(behave/store.cmake OPTIONAL)

# Prints the pages of docs/ that are tables, which unit/test_tree holds against them.
add_executable(print-docs ${CMAKE_SOURCE_DIR}/tools/print_docs.c)
target_link_libraries(print-docs kind_specs ground)
