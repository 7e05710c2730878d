# Writes the page's files, gzipped, as the table page_files of page.h: cmake -DOUT=FILE.c -DFILES=LIST -P embed.cmake
cmake_minimum_required(VERSION 4.4)
set(ENV{SOURCE_DATE_EPOCH} 0) # keeps the time out of gzip's header, so that one ETag always names the same bytes
cmake_path(REMOVE_EXTENSION OUT LAST_ONLY OUTPUT_VARIABLE folder)
file(MAKE_DIRECTORY ${folder})

foreach(path IN LISTS FILES)
    cmake_path(GET path FILENAME name)
    set(packed ${folder}/${name}.gz)
    # The format raw has no names, and refuses the default encoding.
    file(ARCHIVE_CREATE OUTPUT ${packed} PATHS ${path} FORMAT raw ENCODING OEM COMPRESSION GZip COMPRESSION_LEVEL 9)
    file(MD5 ${packed} tag)
    file(SIZE ${packed} packed_len)
    file(SIZE ${path} len)
    string(APPEND rows "{\"${name}\", \"${tag}\", (const unsigned char[]){\n#embed \"${packed}\"\n}, ${packed_len}, ${len}},\n")
endforeach()
file(WRITE ${OUT} "/* made by embed.cmake */
#include \"api/page/page.h\"

const struct page_file page_files[] = {
${rows}{}};
")
