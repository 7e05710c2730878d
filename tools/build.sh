#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# build.sh PRESET [TARGET..]: builds these targets, or all, and shows the progress on stderr. The build's output goes to
# build/PRESET.log, and is shown if the build fails.
set -eu
cd "$(dirname "$0")/.."
preset=$1
shift
log=$PWD/build/$preset.log
success="the build succeeded" # the last line of the output, since sh has no pipefail

build() {
    cmake --preset "$preset" &&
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
