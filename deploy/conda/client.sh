# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# Creates environments with the user's conda client. Scripts source it in the top folder of the checkout.

fail() {
    printf '%s\n' "$@" >&2
    exit 1
}

# A client may be only a function of the user's shell. Its variable then has the program.
find_client() {
    for name in micromamba "${MAMBA_EXE:-mamba}" mamba "${CONDA_EXE:-conda}" conda; do
        command -v "$name" && return
    done
    fail "found none of micromamba, mamba and conda. Get one, which needs no root, and repeat the command:" \
        "  micromamba is a single program: https://mamba.readthedocs.io/en/latest/installation/micromamba-installation.html" \
        "  a cluster may have one as a module: module avail conda miniforge"
}

require_x86_64() {
    [ "$(uname -sm)" = "Linux x86_64" ] || fail "the build with conda needs Linux on x86-64, and this is $(uname -sm)"
}

# lock NAME: locks build/NAME until the script ends, since a second call would delete what the first is installing. The
# script runs unlocked if the system has no flock, or the file system no locks.
lock() {
    mkdir -p build
    exec 9>"build/$1.lock" # NFS locks only a file that is open for writing
    flock -n -E 75 9 2>/dev/null || if [ $? = 75 ]; then
        echo "waiting for another command that writes build/$1" >&2
        flock 9
    fi
}

# provide NAME PACKAGE..: makes sure that the environment build/NAME has these packages. Its list is written last, so an
# interrupted installation starts again. If the list has changed, the packages that the user has added stay.
provide() {
    prefix=$PWD/build/$1 log=$PWD/build/$1.log
    list=$prefix/millrace-packages.txt
    shift
    [ "$(cat "$list" 2>/dev/null)" != "$prefix $*" ] || return 0
    case $PWD in *[[:space:]]*) fail "conda's compilers fail in a path with spaces: move the checkout from '$PWD'" ;; esac
    client=$(find_client)
    verb=install
    if [ "$(cut -d ' ' -f 1 "$list" 2>/dev/null)" != "$prefix" ]; then # an environment works only at its first path
        verb=create
        rm -rf "$prefix"
    fi
    echo "installing packages of conda-forge into $prefix" >&2
    echo "this may take some minutes; the output of ${client##*/} is in $log" >&2
    mkdir -p "${log%/*}"
    if ! "$client" "$verb" --yes --prefix "$prefix" --override-channels --channel conda-forge "$@" >"$log" 2>&1 </dev/null; then
        [ "$verb" = install ] || rm -rf "$prefix"
        cat "$log" >&2
        fail "could not install the packages; the cause is above and in $log"
    fi
    echo "$prefix $*" >"$list"
}
