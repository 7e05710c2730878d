#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# A script written for version 6: what its manual added for the client and for curl. Never change it;
# intended_changes.py lists what later versions have changed on purpose.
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

get() {
    curl -sS -H "Authorization: Bearer $MILLRACE_API_KEY" "$@"
}

# ---- an application runs a program by the ids of its files and packages

echo 'import sys; print(len(sys.stdin.read().split()))' >words.py
/usr/bin/python3 -m venv --without-pip words.venv
job=$(millrace submit --env python3 --with words.py --packages words.venv -- true </dev/null)
id_of() {
    millrace status --json "$job" | /usr/bin/python3 -c "import json, sys; print(json.load(sys.stdin)['params']['$1'])"
}
program=$(id_of program) packages=$(id_of packages)
run="$MILLRACE_URL/jobs/run?env=python3&program=$program&packages=$packages&arg=python3&arg=words.py"
job=$(get -d 'to be or not' "$run" | cut -d '"' -f 4)
status 0 millrace wait "$job"
is "$(get "$MILLRACE_URL/jobs/$job/result?wait=50")" 4
is "$(get "$MILLRACE_URL/programs/$program")" "{\"id\":\"$program\",*"
is "$(get "$MILLRACE_URL/packages/$packages")" "{\"id\":\"$packages\",*"

# ---- progress, with the guard for runs outside the fleet

cat >progress.sh <<'END'
progress() { if [ -n "${MILLRACE_STATE-}${MILLRACE_ATTEMPT-}" ] && [ -p /dev/fd/3 ]; then echo "progress $1" >&3; fi; }
progress 0.5
echo reported
END
is "$(sh progress.sh)" reported
is "$(millrace run --env sh --with progress.sh -- sh progress.sh </dev/null)" reported

# ---- hundreds of arguments

# shellcheck disable=SC2046 # one argument for each number
is "$(millrace run --env sh -- sh -c 'echo $#' sh $(seq 400) </dev/null)" 400

# ---- the description of the API

is "$(millrace-api --openapi)" '{*"openapi"*"/jobs/{id}/why"*'
echo ok
