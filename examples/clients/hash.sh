#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# hash.sh FILE - hashes a file on a fleet: submits the job, waits for it and prints the result.
set -eu
url=${MILLRACE_URL:-http://127.0.0.1:8080}

call() { # prints the response; an error response goes to standard error and ends the script
    response=$(curl -sS --fail-with-body -H "Authorization: Bearer ${MILLRACE_API_KEY:-}" "$@") || {
        printf '%s\n' "$response" >&2
        exit 1
    }
    printf '%s\n' "$response"
}

accepted=$(call -T "$1" "$url/enqueue?iterations=1000")
job=$(printf %s "$accepted" | cut -d '"' -f 4)
state=pending
while [ "$state" != completed ]; do
    record=$(call "$url/jobs/$job?wait=50") # answered when the job ends, or after 50 seconds
    state=$(printf %s "$record" | cut -d '"' -f 12)
    case $state in failed | cancelled)
        printf '%s\n' "$record" >&2
        exit 1
        ;;
    esac
done
call "$url/jobs/$job/result"
