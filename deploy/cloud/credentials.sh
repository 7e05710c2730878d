# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# AWS credentials as Terraform sees them, which can differ from what the AWS CLI sees.

# Prints the AWS configuration, with a credential_process in each profile of `aws login` that has none. The CLI prefers
# login_session, so it does not call itself.
add_credential_process() { # FILE
    awk 'function flush() {
             if (has_login && !has_process)
                 print indent "credential_process = aws configure export-credentials --profile " profile " --format process"
             has_login = has_process = 0
         }
         /^[ \t]*\[/ { flush(); profile = $0; sub(/^[ \t]*\[(profile +)?/, "", profile); sub(/\].*/, "", profile) }
         /^[ \t]*login_session[ \t]*=/ { has_login = 1; indent = $0; sub(/login_session.*/, "", indent) }
         /^[ \t]*credential_process[ \t]*=/ { has_process = 1 }
         { print }
         END { flush() }' "$1"
}

# Runs Terraform. The provider 5.100 cannot read a session of `aws login`, so it gets a temporary configuration that asks the CLI.
# Exported keys would expire before a cluster is ready.
with_credentials() ( # COMMAND..
    config=${AWS_CONFIG_FILE:-${HOME-}/.aws/config}
    if ! grep -qs login_session "$config" || ! command -v aws >/dev/null; then exec "$@"; fi
    copy=$(mktemp) || exit
    trap 'rm -f "$copy"' EXIT
    trap 'exit 1' HUP INT TERM
    add_credential_process "$config" >"$copy" || exit 1
    AWS_CONFIG_FILE=$copy "$@"
)

# Ends the script after a command of Terraform has failed.
fail_for_terraform() { # LOG MESSAGE
    cat "$1" >&2
    if grep -qE 'No valid credential sources|validating provider credentials|ExpiredToken|failed to get shared config' "$1"; then
        fail "Terraform has no valid AWS credentials. Sign in (aws login, or aws sso login), and check AWS_PROFILE and \
AWS_ACCESS_KEY_ID. If only the AWS CLI accepts them, see docs/operate/aws.md#checks"
    fi
    fail "$2"
}
