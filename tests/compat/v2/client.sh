#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# A script written for version 2: the verbs and options that it added to the client. Never change it, later versions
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

# digest TEXT: the result of a hash job with one iteration.
digest() {
    printf '{"value":"%s"}' "$(printf %s "$1" | sha512sum | cut -c -128)"
}

# ---- programs that are sent along, and their output

printf 'letters\n' >a.txt
# shellcheck disable=SC2016 # expanded when the job runs
echo 'echo working >&2; tr a-z A-Z <"$1" >"$2"' >upper.sh
is "$(millrace run --env sh --with upper.sh -- sh upper.sh '{in}' '{out}' <a.txt)" LETTERS
status 0 millrace run -e sh -w upper.sh --file a.txt --out b.txt --param label=upper -- sh upper.sh '{in}' '{out}'
is "$(cat b.txt)" LETTERS
job=$(millrace ls --label upper --sender scripts --json | cut -d '"' -f 4)
is "$(millrace logs --follow "$job")" working
is "$(millrace logs --attempt 1 --raw "$job")" working
is "$(millrace watch "$job")" "*$job*completed*"

mkdir folder
printf one >folder/1.txt
printf two >folder/2.txt
printf three >folder/3.log
touch -t 200102030405 folder/1.txt
status 0 millrace map --include '*.txt' --exclude '2.*' --times --env sh --with upper.sh folder upper \
    -- sh upper.sh '{in}' '{out}'
is "$(cat upper/[0-9]*)" ONE
is "$(date -r upper/1.txt +%Y%m%d%H%M)" 200102030405

# ---- many jobs, and jobs that wait

# shellcheck disable=SC2016 # expanded when the job runs
echo 'echo $(($1 * $1))' >square.sh
squares=$(millrace submit env=sh --array 2-4 --with square.sh -- sh square.sh '{index}' | paste -sd ,)
joined=$(millrace submit command command=upper result_of="$squares")
is "$(millrace result --wait "$joined" | paste -sd ' ')" '4 9 16'
job=$(echo '{"kind":"hash","params":{"iterations":1,"priority":"high"},"input":"a text"}' | millrace submit --jobs -)
is "$(millrace result --wait "$job")" "$(digest 'a text')"

late=$(millrace submit spin seconds=0 delay=86400 label=late)
next=$(millrace submit spin seconds=0 after="$late")
is "$(millrace why --json "$late")" '{*"reason":"delayed"*}'
is "$(millrace why --json "$next")" '{*"reason":"after"*}'
is "$(millrace cancel --label late --dry-run --json)" '{*"jobs":1,*"dry_run":true*}'
is "$(millrace cancel --label late --kind spin --state pending --json)" '{*"jobs":1,*}'
status 1 millrace wait "$next"
is "$(millrace ls --code after-failed --since 2020-01-01T00:00:00Z --json)" "{\"id\":\"$next\",*}"
status 3 millrace result "$late"
is "$(cat err)" 'millrace: 409 no-result: *'

# ---- many at once, and a pause

bad=$(millrace submit command command=fail label=bad -f a.txt)
status 1 millrace wait "$bad"
is "$(millrace retry --state failed --error command-failed --json)" '{*"jobs":1,*}'
status 1 millrace wait "$bad"
is "$(millrace forget --label bad --before 9999-01-01T00:00:00Z --json)" '{*"jobs":1,*}'
status 3 millrace status "$bad"

status 0 millrace pause spin
job=$(millrace submit spin seconds=0)
is "$(millrace why --json "$job")" '{*"reason":"paused"*}'
status 0 millrace resume spin
status 0 millrace wait "$job"

# ---- tables, roles

printf '1,2\n3,4\n' >a.csv
printf '5\t6\n7\t8\n' >b.tsv
status 0 millrace matmul a.csv b.tsv -o c.csv
is "$(tr -d '\r' <c.csv | paste -sd ' ')" '19,22 43,50'

status 0 millrace --key key-of-reader status "$job"
status 3 millrace --key key-of-reader submit spin seconds=0
is "$(cat err)" 'millrace: 403 not-allowed: *'
status 3 millrace --key key-of-ann status "$job"
is "$(cat err)" 'millrace: 404 not-found: *'
echo ok
