#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# A script written for version 5: the verbs and options that it added to the client. Never change it, later versions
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

# ---- short ids, and a program that is sent again after an edit

seq 20000 >table.txt
for word in one two; do
    echo "echo $word \$(wc -l <table.txt)" >say.sh
    job=$(millrace submit --env sh --with table.txt --with say.sh -- sh say.sh </dev/null)
    is "$(millrace result --wait "$job")" "$word 20000"
done
is "$(millrace result "$(printf %s "$job" | tail -c 8)")" 'two 20000'

# ---- collected files: Zarr's metadata, the order of times, and the logs of a failed run

cat >store.sh <<'END'
mkdir a.zarr
echo '{"zarr_format": 2}' >a.zarr/.zgroup
echo older >z.txt
echo newer >a.txt
touch -d '1 minute ago' z.txt
END
status 0 millrace run --env sh --with store.sh --collect stores -- sh store.sh </dev/null
is "$(cat stores/a.zarr/.zgroup)" '{"zarr_format": 2}'
is "$(find stores -name a.txt -newer stores/z.txt)" stores/a.txt

echo 'echo "Error: no convergence" >fit.log; exit 1' >fit.sh
status 1 millrace sweep --name fits --env sh --with fit.sh --collect fits -- sh fit.sh ::: 1
job=$(millrace ls --group fits --state failed --json | sed -n 's/^{"id":"\([^"]*\)".*/\1/p')
is "$(millrace logs "$job")" '*no convergence*'

# ---- jobs in place: only the fleet's owner may submit them, and they send no files

status 2 millrace sweep --in-place --with say.sh -- true ::: 1
status 3 env MILLRACE_API_KEY=key-of-ann XDG_STATE_HOME="$PWD/state" millrace run --in-place -- true </dev/null

# ---- the fleet

status 0 millrace drain --wait "$(uname -n)"
echo ok
