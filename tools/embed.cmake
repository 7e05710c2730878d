# cmake -DIN=FILE -DNAME=NAME -P embed.cmake writes NAME.c, which has the file as the array NAME of NAME_bytes bytes.
cmake_minimum_required(VERSION 3.25)
file(READ ${IN} bytes HEX)
string(REGEX REPLACE "(..)" "0x\\1," bytes "${bytes}")
file(WRITE ${NAME}.c "#include <stddef.h>\nconst unsigned char ${NAME}[] = {${bytes}};\n"
    "const size_t ${NAME}_bytes = sizeof ${NAME};\n")
