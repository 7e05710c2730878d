#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# install.sh SECTION..: installs the missing packages of these sections of packages.txt, and their toolchain. apt's
# output goes to build/apt.log, and is shown if apt fails. Servers that Debian may start with the packages do no harm: a
# fleet has its own, on other ports. The exit status is 3 if apt cannot provide the packages: one is too old or unknown,
# or this user cannot run apt. That is checked before they are installed.
set -eu
cd "$(dirname "$0")/.."
log=$PWD/build/apt.log

# Prints "NAME VERSION" for each installed package, and "NAME" for what it provides, such as its former name.
list_installed() {
    dpkg-query -W -f '${db:Status-Status} ${Package} ${Version},${Provides}\n' 2>/dev/null |
        sed -n 's/ ([^)]*)//g; s/, */\n/g; s/^installed //p'
}

apt_get() {
    set -- env LC_ALL=C DEBIAN_FRONTEND=noninteractive apt-get -q "$@"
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

# too_old VERSIONS PACKAGE..: prints a line for each of the packages that is too old. VERSIONS has lines "NAME VERSION".
too_old() {
    versions=$1
    shift
    sed -n 's/^oldest: //p' tools/packages.txt | while read -r name oldest; do
        case " $* " in *" $name "*) ;; *) continue ;; esac
        version=$(echo "$versions" | sed -nE "s/^$name ([0-9]+:)?([^ ]+).*/\2/p") # without the epoch
        if [ -n "$version" ] && dpkg --compare-versions "$version" lt "$oldest"; then
            echo "  $name is $version, and Millrace needs $oldest or newer"
        fi
    done
}

refuse_if_any() { # TITLE LINES
    [ -n "$2" ] || return 0
    printf 'run: %s:\n%s\n' "$1" "$2" >&2
    echo "up, demo, join and build can use conda instead; the other commands need the packages of Debian 12 or newer" >&2
    exit 3
}

fail_with_log() { # PACKAGE..
    cat "$log" >&2
    echo "run: could not install $*; the cause is above and in $log" >&2
    exit 1
}

# Exits unless apt has all these packages, and new enough. Its lists may be empty or outdated, so they are fetched first.
check_candidates() {
    apt_get update >"$log" 2>&1 </dev/null || fail_with_log "$@"
    # The installation itself reports other errors, such as conflicts.
    plan=$(LC_ALL=C apt-get install --simulate --no-install-recommends "$@" 2>&1) || true
    unfit=$(
        echo "$plan" | sed -n -e 's/^E: Unable to locate package \(.*\)/  \1 is unknown/p' \
            -e "s/^E: Package '\(.*\)' has no installation candidate/  \1 is unknown/p"
        too_old "$(echo "$plan" | sed -nE 's/^Inst ([^ ]+) [^(]*\(/\1 /p')" "$@"
    )
    # apt only warns of a mirror that it cannot reach. That is no reason to switch to conda for good.
    if [ -n "$unfit" ] && grep -q '^W: Failed to fetch' "$log"; then
        printf '%s\n' "By these incomplete lists:" "$unfit" \
            "Repair apt's sources, or switch to conda with deploy/conda/environment" >>"$log"
        fail_with_log "$@"
    fi
    refuse_if_any "apt's packages do not fit, so none is installed" "$unfit"
}

install_missing() {
    installed=$(list_installed) missing=
    refuse_if_any "this system's packages are too old" "$(too_old "$installed" "$@")"
    for package; do
        echo "$installed" | cut -d ' ' -f 1 | grep -Fx "$package" >/dev/null || missing="$missing $package"
    done
    [ -n "$missing" ] || return 0
    # shellcheck disable=SC2086 # a list of words
    set -- $missing
    echo "installing $*" >&2
    cause=$(obstacle)
    if [ -n "$cause" ]; then
        echo "run: cannot install these Debian packages: $cause" >&2
        exit 3
    fi
    echo "this may take some minutes; apt's output is in $log" >&2
    mkdir -p build
    check_candidates "$@"
    apt_get install -y --no-install-recommends "$@" >>"$log" 2>&1 </dev/null || fail_with_log "$@"
}

wanted=$(for section; do sed -n "s/^$section: //p" tools/packages.txt; done)
case $wanted in
*python3.X*)
    install_missing python3
    minor=$(/usr/bin/python3 -I -c 'import sys; print(sys.version_info.minor)')
    wanted=$(echo "$wanted" | sed "s/python3\.X/python3.$minor/")
    ;;
esac
# shellcheck disable=SC2086 # a list of words
install_missing $wanted
exec tools/toolchain.sh "$@"
