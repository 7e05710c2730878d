# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154 # the caller sets here
# The steps of --python that deploy/local, deploy/up and deploy/ci/rollout share.

# Sets has_python if the cluster has the component python, so that a run without --python keeps it.
find_python() { # NAMESPACE
    found=$(kubectl -n "$1" get deployment millrace-worker-run --ignore-not-found \
        -o 'jsonpath={.metadata.name}:{.metadata.labels.millrace/python}') ||
        fail "cannot find out whether the fleet has Python workers; see kubectl's error above"
    case $has_python,$found in
    ,*:true)
        has_python=1
        say "the fleet has Python workers, and keeps them"
        ;;
    ,millrace-worker-run:)
        say "the workers for programs come from your own overlay. Apply it again after this run, or the gateways refuse programs" >&2
        ;;
    esac
}

# Exports the admin key of deploy/secrets, for deploy/first-job.
use_admin_key() { # NAMESPACE
    MILLRACE_API_KEY=$(kubectl -n "$1" get secret millrace-api-keys -o 'jsonpath={.data.client}' | base64 -d)
    export MILLRACE_API_KEY
}

# Sets python_version, such as 3.11.
first_program() { # NAMESPACE URL
    say "the first program: a Python worker starts for it"
    python_version=$("$here/deploy/first-job" --python "$2") ||
        fail "no program ran; see: kubectl -n $1 logs deployment/millrace-worker-run, and kubectl -n $1 get pods,scaledobjects"
    say "the workers run Python $python_version"
}

is_accepted() { # URL KEY
    printf 'header = "Authorization: Bearer %s"\n' "$2" | curl -fsS -m 5 -K - -o /dev/null "$1/environments" 2>/dev/null
}

# Sets colleague_key to a new key, unless a key with the role submit exists.
make_first_key() { # NAMESPACE URL
    listed=$("$here/deploy/keys" -n "$1" list)
    if echo "$listed" | awk '$1 == "colleague" || $2 == "submit" { found = 1 } END { exit !found }'; then return 0; fi
    colleague_key=$("$here/deploy/keys" -n "$1" add colleague)
    for _ in $(seq 60); do
        if is_accepted "$2" "$colleague_key"; then return 0; fi
        sleep "${MILLRACE_PAUSE:-2}"
    done
    say "the gateways do not accept the new key yet; look for keys-refused in: kubectl -n $1 logs deployment/millrace-api" >&2
}

# Ends with the two lines that a colleague types. The client is not on PyPI, so it is handed over as an archive that pip
# installs. Only a run with --python makes a key: a plain run must not bring back a revoked one.
print_invitation() { # NAMESPACE URL_FROM_HERE URL_FOR_THE_COLLEAGUE [AUTHORITY_FILE]
    archive=millrace-client.tar.gz
    mkdir -p "$here/build"
    (cd "$here/clients" && COPYFILE_DISABLE=1 tar -czhf "../build/$archive" --exclude __pycache__ \
        python/pyproject.toml python/README.md python/LICENSE python/backend python/millrace)
    colleague_key=
    [ -z "$is_python_asked" ] || make_first_key "$1" "$2"
    if [ -n "$colleague_key" ]; then
        say "the key below is shown only now. For more keys: deploy/keys add NAME"
    else
        say "existing keys stay valid. For KEY below: deploy/keys add NAME, or deploy/keys replace NAME for a lost one"
    fi
    say "send your colleague the file $here/build/$archive${4:+, the file $4} and these two lines:"
    echo "python$python_version -m venv fleet && . fleet/bin/activate && pip install './${archive}[functions]'"
    echo "export MILLRACE_URL=$3 ${4:+MILLRACE_TLS_GATEWAY_CA_FILE=\$PWD/${4##*/} }MILLRACE_API_KEY=${colleague_key:-KEY}"
}
