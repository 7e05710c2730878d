#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# A script written for version 4: the verbs and options that it added to the client. Never change it, later versions
# must keep it working.
#
# It needs a new fleet that runs all kinds, with commands.json, environments.json and client.keys of this folder.
# MILLRACE_URL is a gateway, MILLRACE_API_KEY an admin's key. The client is on the PATH. Files are written to the
# current folder.
set -eu

fail() {
    echo "client.sh: $*" >&2
    exit 1
}

# status N COMMAND...: runs it; its exit status must be N. Its output is in the files out and err.
status() {
    wanted=$1
    shift
    got=0
    "$@" >out 2>err || got=$?
    [ "$got" = "$wanted" ] || fail "'$*' ended with $got, not $wanted: $(cat out err)"
}

# is TEXT PATTERN: the text must match the shell pattern.
is() {
    # shellcheck disable=SC2254 # meant as a pattern
    case $1 in
    $2) ;;
    *) fail "'$1' is not like '$2'" ;;
    esac
}

# ---- sweeps

is "$(millrace sweep --dry-run -- echo '{.}' '{/}' '{//}' '{/.}' ::: in/a.txt)" 'echo in/a a.txt in a'
is "$(millrace sweep --dry-run -- echo '{1}{2}' ::: a b :::+ 1 2 | paste -sd ,)" 'echo a1,echo b2'
printf 'x\ny\n' >values
is "$(millrace sweep --dry-run -- echo :::: values | paste -sd ,)" 'echo x,echo y'
is "$(printf 'x\0y\0' | millrace sweep --dry-run -0 -- echo | paste -sd ,)" 'echo x,echo y'
is "$(millrace sweep --dry-run --array 1-5:4,9 -- echo '{index}' | paste -sd ,)" 'echo 1,echo 5,echo 9'

# ---- collected files

cat >sim.sh <<'END'
mkdir -p results
echo "$1" >"results/$1.csv"
echo "$1" >log.txt
echo saved
END
status 0 millrace sweep --name sims --tag --env sh --with sim.sh --collect all -- sh sim.sh '{1}' ::: a b
is "$(tr '\t' : <out | paste -sd ,)" 'a:saved,b:saved'
is "$(cat all/results/a.csv all/results/b.csv all/log.txt all/log.run-2.txt | paste -sd ,)" 'a,b,a,b'
status 0 millrace results sims --collect 'each/{1}'
is "$(cat each/b/log.txt)" b
is "$(millrace run --env sh --with sim.sh --collect one -- sh sim.sh c </dev/null)" saved
is "$(cat one/results/c.csv)" c

# ---- more memory, pools, and a retry with other values

cat >needs.sh <<'END'
[ "$MILLRACE_MEMORY_MIB" -ge "$1" ] || { echo out of memory >&2; exit 1; }
echo "$MILLRACE_MEMORY_MIB $UNIT"
END
status 1 millrace sweep --name sizes --env sh --with needs.sh --set UNIT=M --param pool=default \
    --param memory=64M --param memory_max=128M -- sh needs.sh '{1}' ::: 128 256
is "$(millrace ls --pool default --state failed --json)" '{*"code":"out-of-memory"*}'
status 0 millrace retry sizes --param memory_max=256M --set UNIT=MiB
is "$(millrace results sizes --wait | paste -sd ,)" '128 M,256 MiB'

# ---- the fleet

status 3 millrace drain no-such-host
status 0 millrace drain "$(uname -n)"
echo ok
