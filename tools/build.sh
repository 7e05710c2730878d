#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# build.sh [--conda | --strict] PRESET [TARGET..]: builds these targets, or all, and shows the progress on stderr. The
# build's output goes to build/PRESET.log, and is shown if the build fails.
#   --conda   uses the compilers and libraries of build/conda-env
#   --strict  fails if the compiler or linker warns. It changes no flag, so other builds use the same objects
set -eu
cd "$(dirname "$0")/.."
PATH=$PWD/build/toolchain/bin:$PATH # see toolchain.sh
is_conda=OFF is_strict='' options=
if [ "$1" = --strict ]; then
    shift
    is_strict=yes
elif [ "$1" = --conda ]; then
    shift
    conda=$(pwd -P)/build/conda-env
    export PATH="$conda/bin:$PATH" CMAKE_PREFIX_PATH="$conda" PKG_CONFIG_PATH="$conda/lib/pkgconfig" \
        CC=x86_64-conda-linux-gnu-cc CXX=x86_64-conda-linux-gnu-c++ \
        CFLAGS="-isystem $conda/include" CXXFLAGS="-isystem $conda/include" \
        LDFLAGS="-L$conda/lib -Wl,--as-needed,--disable-new-dtags,-rpath,$conda/lib"
    # The tests need Debian's packages.
    is_conda=ON options="-DMILLRACE_CONDA=ON -DBUILD_TESTING=OFF -DPython3_EXECUTABLE=$conda/bin/python3"
fi
preset=$1
shift
log=$PWD/build/$preset.log
success="the build succeeded" # the last line of the output, since sh has no pipefail
warned=build/$preset/has-warnings # objects that are up to date do not repeat their warnings

warnings() { grep ': warning: ' "$log" | grep -v '^ninja: '; }

build() {
    was_conda=OFF
    if grep -qs '^MILLRACE_CONDA:.*=ON' "build/$preset/CMakeCache.txt"; then was_conda=ON; fi
    if [ "$was_conda" != "$is_conda" ]; then # the cache has the paths of compilers and libraries
        options="--fresh $options"
    fi
    # shellcheck disable=SC2086 # a list of words
    cmake --preset "$preset" $options || return
    if [ -n "$is_strict" ] && [ -e "$warned" ]; then
        cmake --build --preset "$preset" --target clean && rm "$warned" || return
    fi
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
has_failed=
build "$@" 2>&1 | tee "$log" | show_progress >&2 || has_failed=yes
if warnings >/dev/null; then touch "$warned"; fi
if [ -n "$has_failed" ]; then
    cat "$log" >&2
    echo "run: the build failed; its output is above and in $log" >&2
    exit 1
fi
if [ -n "$is_strict" ] && warnings >&2; then
    echo "run: the build has the warnings above; their context is in $log" >&2
    exit 1
elif warnings >/dev/null; then
    echo "the build has warnings, which are in $log" >&2
fi
echo "built build/$preset"
