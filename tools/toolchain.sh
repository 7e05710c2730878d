#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# toolchain.sh SECTION..: provides the compilers, CMake and Node.js that these sections of packages.txt need; Debian's
# are too old. If the one on PATH is too old as well, build/toolchain/bin gets a newer one: from further down PATH, or
# else from conda-forge. The caller puts that folder first on PATH.
set -eu
cd -P "$(dirname "$0")/.."
# shellcheck source=deploy/conda/client.sh
. deploy/conda/client.sh
bin=$PWD/build/toolchain/bin
PATH=$bin:$PATH
machine=$(uname -m)
lock toolchain

is_at_least() { # PROGRAM VERSION
    found=$("$1" --version 2>/dev/null | sed -nE '1s/.*[ v]([0-9]+\.[0-9]+)\.[0-9]+.*/\1/p')
    printf '%s\n' "$2" "$found" | sort -C -V
}

# find_folder PROGRAM VERSION: prints the first folder on PATH where it is new enough. One of pip, conda or a module may
# hide it.
find_folder() (
    IFS=:
    for folder in ${PATH#"$bin:"}; do
        if [ "$folder" != "$bin" ] && is_at_least "$folder/$1" "$2"; then echo "$folder" && return; fi
    done
    return 1
)

# fetch PROGRAM VERSION PACKAGE: installs it into build/toolchain/PROGRAM.
fetch() {
    echo "Millrace needs $1 $2 or newer, which is not on PATH; trying conda-forge" >&2
    provide "toolchain/$1" "$3>=$2"
}

link_programs() { # FOLDER SUFFIX NAME..
    folder=$1 suffix=$2
    shift 2
    mkdir -p "$bin"
    for name; do ln -sf "$folder/$name$suffix" "$bin/$name"; done
}

# Conda's compiler is made for conda's libraries. This one uses the system's, and its programs run without the folder of
# the compiler, except those that need its sanitizers.
wrap_compiler() { # NAME
    rm -f "$bin/$1"
    cat >"$bin/$1" <<END
#!/bin/sh
case "\$*" in *-fsanitize=*) ;; *) set -- -specs=builtin.specs "\$@" ;; esac
exec "$PWD/build/toolchain/gcc/bin/$machine-conda-linux-gnu-$1" --sysroot=/ \\
    -Wl,-rpath-link,/usr/lib/$machine-linux-gnu "\$@"
END
    chmod +x "$bin/$1"
}

provide_gcc() { # VERSION
    [ -z "${CC-}" ] || [ -z "${CXX-}" ] || return 0 # the user's choice, which CMake checks
    if is_at_least cc "$1" && is_at_least c++ "$1" && ! cc --version | grep -q clang; then return; fi
    if folder=$(find_folder g++ "$1"); then
        link_programs "$folder" "" gcc g++ gcov
    elif folder=$(find_folder "g++-$1" "$1"); then
        link_programs "$folder" "-$1" gcc g++ gcov
    else
        fetch gcc "$1" "gxx_impl_linux-${machine#x86_}"
        mkdir -p "$bin"
        wrap_compiler gcc
        wrap_compiler g++
        ln -sf "../gcc/bin/$machine-conda-linux-gnu-gcov" "$bin/gcov"
    fi
    ln -sf gcc "$bin/cc"
    ln -sf g++ "$bin/c++"
}

provide_programs() { # PACKAGE VERSION PROGRAM..
    package=$1 version=$2
    shift 2
    if is_at_least "$1" "$version"; then return; fi
    if ! folder=$(find_folder "$1" "$version"); then
        fetch "$1" "$version" "$package"
        folder=$PWD/build/toolchain/$1/bin
    fi
    link_programs "$folder" "" "$@"
}

for section; do
    case $section in
    build)
        provide_gcc 16
        provide_programs cmake 4.4 cmake ctest cpack
        ;;
    product | lint | bench) provide_programs nodejs 26 node npm npx ;;
    esac
done
