# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154 # the reader sets script: what it is called in its sentences
# How the scripts of deploy/ speak and what they do without: read by them.

say() { echo "$script: $*"; }
warn() { say "warning: $*" >&2; }
fail() {
    echo "$script: $*" >&2
    exit 1
}

need() {
    for program; do
        command -v "$program" >/dev/null || fail "$program is not installed"
    done
}

# Runs a command again, each ten seconds, until it succeeds or so many times have passed.
until_true() { # TIMES COMMAND..
    times=$1
    shift
    until "$@"; do
        times=$((times - 1))
        [ "$times" -gt 0 ] || return 1
        sleep "${MILLRACE_PAUSE:-10}"
    done
}

# A ScaledObject with a fallback stays Ready while its triggers fail; only their health shows it.
has_healthy_triggers() { # NAMESPACE
    health=$(kubectl -n "$1" get scaledobject -l app.kubernetes.io/part-of=millrace \
        -o 'jsonpath={.items[?(@.spec.fallback)].status.health.*.status}') || return 1
    case $health in *Failing*) return 1 ;; esac
}

await_scalers() { # NAMESPACE
    kubectl -n "$1" wait --for=condition=Ready scaledobject -l app.kubernetes.io/part-of=millrace --timeout=180s >/dev/null ||
        fail "KEDA cannot read the queues; see: kubectl -n $1 describe scaledobject"
    until_true 18 has_healthy_triggers "$1" ||
        fail "KEDA cannot read the queues or the gateways; see Health in: kubectl -n $1 describe scaledobject"
}
