#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# A script written for version 3: the verbs and options that it added to the client. Never change it, later versions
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

is "$(millrace sweep --env sh -- echo '{1}{2}' ::: a b ::: 1 2 | paste -sd ' ')" 'a1 a2 b1 b2'
is "$(millrace sweep --dry-run --array 4-5 -- echo '{index}' | paste -sd ,)" 'echo 4,echo 5'
is "$(echo 'two words' | millrace sweep --env sh -- echo)" 'two words'

printf 'seed\n1\n0\n007\n' >runs.csv
cat >fit.sh <<'END'
[ "$1" != 0 ] || { echo no seed >&2; exit 1; }
echo "$1 $UNIT"
END
group=$(millrace sweep --name fits --detach --retain 2h --params runs.csv --param timeout=10m --set UNIT=kg \
    --env sh --with fit.sh -- sh fit.sh '{seed}')
status 1 millrace wait fits
is "$(millrace group show --json fits)" "{\"id\":\"$group\",*\"failed\":1*}"
is "$(millrace counts --group fits --since 1h --json)" '{*"cause":"no seed"*}'
is "$(millrace ls --cause 'no seed' --json)" '{*"index":2*}'
status 1 millrace results fits
is "$(paste -sd , out)" '1 kg,007 kg'
sed -i 1d fit.sh
status 0 millrace retry fits --with fit.sh
status 0 millrace results fits --wait --csv
is "$(tr -d '\r' <out | paste -sd ';')" 'seed,state,output,error;1,completed,1 kg,;0,completed,0 kg,;007,completed,007 kg,'
status 0 millrace results fits --out fits
is "$(cat fits/2)" '0 kg'

# ---- packages and variables

/usr/bin/python3 -m venv --without-pip venv
echo 'import os; print("pear", os.environ["UNIT"])' >"$(echo venv/lib/*/site-packages)/pear.py"
is "$(UNIT=g millrace run --env python3 --packages venv --set UNIT -- python3 -m pear </dev/null)" 'pear g'
is "$(millrace environments --json)" '{*"name":"python3"*}'

# ---- groups, blobs and results

mkdir folder
printf letters >folder/a.txt
blob=$(millrace blob put folder/a.txt)
is "$(millrace blob get "$blob")" letters
group=$(millrace group new --description 'upper case' --idempotency-key once words)
is "$(millrace group new --description 'upper case' --idempotency-key once words)" "$group"
job=$(millrace submit --group words --blob "$blob" --param command=upper command)
status 0 millrace group close words
is "$(millrace results --wait words)" LETTERS
is "$(millrace group ls --json)" "*\"id\":\"$group\"*"
status 0 millrace discard "$job"
status 3 millrace result "$job"
status 0 millrace blob rm "$(millrace blob put runs.csv)"

status 0 millrace map --name files --retain 1h -k command -p command=upper folder upper
is "$(millrace results files)" LETTERS

# ---- schedules

schedule=$(millrace schedule new --name leap --cron '0 6 29 february ?' --zone Europe/Berlin -f folder/a.txt \
    command command=upper)
status 0 millrace schedule pause leap
is "$(millrace schedule show --json leap)" '{*"state":"paused"*}'
is "$(millrace result --wait "$(millrace schedule run leap)")" LETTERS
status 0 millrace schedule resume leap
is "$(millrace schedule ls --json)" "*\"id\":\"$schedule\"*"
status 0 millrace schedule rm leap

# ---- the fleet

status 0 millrace health
is "$(millrace history --since 1h --json)" '{*"series":*}'
status 0 millrace accounts --period 2020-01 --json
key=$(millrace key new --role read --append new.keys eve)
is "$(cat new.keys)" "eve:$(printf %s "$key" | sha256sum | cut -c -64):read"
echo ok
