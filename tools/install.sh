#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# install.sh SECTION..: installs the missing packages of these sections of packages.txt. apt's output goes to
# build/apt.log, and is shown if apt fails. Servers that Debian may start with the packages do no harm: a fleet has its
# own, on other ports. The exit status is 3 if packages are missing and this user cannot run apt.
set -eu
cd "$(dirname "$0")/.."
log=$PWD/build/apt.log

is_installed() {
    # NodeSource's nodejs includes npm, and conflicts with Debian's package.
    [ "$1" = npm ] && command -v npm >/dev/null && return
    dpkg-query -W -f '${Status}' "$1" 2>/dev/null | grep -q ' installed$'
}

apt_get() {
    set -- env DEBIAN_FRONTEND=noninteractive apt-get -q "$@"
    if [ "$(id -u)" = 0 ]; then "$@"; else sudo "$@"; fi
}

# Prints why this user cannot run apt, or nothing. `sudo -v` asks for the password only if the user may use sudo.
obstacle() {
    if ! command -v apt-get >/dev/null; then
        echo "this system has no apt"
    elif [ "$(id -u)" != 0 ] && ! sudo -n true 2>/dev/null && ! sudo -v 2>/dev/null; then
        echo "that needs root or sudo"
    fi
}

install_missing() {
    missing=
    for package; do
        is_installed "$package" || missing="$missing $package"
    done
    [ -n "$missing" ] || return 0
    echo "installing$missing" >&2
    cause=$(obstacle)
    if [ -n "$cause" ]; then
        echo "run: cannot install these Debian packages: $cause" >&2
        exit 3
    fi
    echo "this may take some minutes; apt's output is in $log" >&2
    mkdir -p build
    # shellcheck disable=SC2086 # a list of words
    if ! { apt_get update && apt_get install -y --no-install-recommends $missing; } >"$log" 2>&1 </dev/null; then
        cat "$log" >&2
        echo "run: could not install$missing; the cause is above and in $log" >&2
        exit 1
    fi
}

wanted=$(for section; do sed -n "s/^$section: //p" tools/packages.txt; done)
case $wanted in
*python3.X*)
    install_missing python3
    minor=$(/usr/bin/python3 -c 'import sys; print(sys.version_info.minor)')
    wanted=$(echo "$wanted" | sed "s/python3\.X/python3.$minor/")
    ;;
esac
# shellcheck disable=SC2086 # a list of words
install_missing $wanted
