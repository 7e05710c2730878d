#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# build.sh [--conda] PRESET [TARGET..]: builds these targets, or all, and shows the progress on stderr. The build's output
# goes to build/PRESET.log, and is shown if the build fails. --conda uses the compilers and libraries of build/conda-env.
set -eu
cd "$(dirname "$0")/.."
is_conda=OFF options=
if [ "$1" = --conda ]; then
    shift
    conda=$(pwd -P)/build/conda-env
    export PATH="$conda/bin:$PATH" CMAKE_PREFIX_PATH="$conda" PKG_CONFIG_PATH="$conda/lib/pkgconfig" \
        CC=x86_64-conda-linux-gnu-cc CXX=x86_64-conda-linux-gnu-c++ \
        CFLAGS="-isystem $conda/include" CXXFLAGS="-isystem $conda/include" \
        LDFLAGS="-L$conda/lib -Wl,--as-needed,--disable-new-dtags,-rpath,$conda/lib"
    # The newest compiler may have new warnings, and the tests need Debian's packages.
    is_conda=ON options="-DMILLRACE_CONDA=ON -DMILLRACE_WERROR=OFF -DBUILD_TESTING=OFF -DPython3_EXECUTABLE=$conda/bin/python3"
fi
preset=$1
shift
log=$PWD/build/$preset.log
success="the build succeeded" # the last line of the output, since sh has no pipefail

build() {
    was_conda=OFF
    if grep -qs '^MILLRACE_CONDA:.*=ON' "build/$preset/CMakeCache.txt"; then was_conda=ON; fi
    [ "$was_conda" = "$is_conda" ] || options="--fresh $options" # the cache has the paths of compilers and libraries
    # shellcheck disable=SC2086 # a list of words
    cmake --preset "$preset" $options &&
        NINJA_STATUS='step %f of %t ' cmake --build --preset "$preset" ${1:+--target} "$@" &&
        echo "$success"
}

# Reads the output of build(), and fails if the build has. A terminal gets one line that is updated in place, and a pipe
# or file gets a line for each tenth of the steps.
show_progress() {
    last='' tenths=-1
    while read -r line; do
        last=$line
        case $line in "step "[1-9]*" of "[1-9]*) ;; *) continue ;; esac
        steps=${line#step } total=${line#* of }
        steps=${steps%% *} total=${total%% *}
        if [ -t 1 ]; then
            printf '\r\033[K%s' "building: step $steps of $total"
        elif [ $((10 * steps / total)) != "$tenths" ]; then
            echo "building: step $steps of $total"
        fi
        tenths=$((10 * steps / total))
    done
    if [ -t 1 ] && [ "$tenths" != -1 ]; then echo; fi
    [ "$last" = "$success" ]
}

mkdir -p build
if ! build "$@" 2>&1 | tee "$log" | show_progress >&2; then
    cat "$log" >&2
    echo "run: the build failed; its output is above and in $log" >&2
    exit 1
fi
echo "built build/$preset"
