# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154 # deploy/up sets region, name and root
# The version of Kubernetes for deploy/up. EKS refuses a new cluster whose version has left standard support, and upgrades an
# existing one, so no fixed default lasts.

support_wanted_days=183

# Prints "VERSION DAYS" for each version that EKS offers, the oldest first. DAYS of standard support are left, give or take two.
list_versions() {
    aws eks describe-cluster-versions --region "$region" --output text \
        --query 'clusterVersions[].[clusterVersion,endOfStandardSupportDate]' |
        awk -v now="$(date +%s)" '$1 ~ /^1\.[0-9]+$/ && $2 ~ /^[0-9]/ {
            # ISO 8601 or seconds, by the CLI setting cli_timestamp_format
            day = split($2, part, /[-T]/) > 2 ? (part[1] - 1970 + (part[2] - 1) / 12) * 365.25 + part[3] - 1 : $2 / 86400
            print $1, int(day - now / 86400)
        }' | sort -t . -k 2n
}

# Sets cluster_version, Terraform's lower limit for the version: that of the existing cluster, which AWS may have upgraded; for a new
# one the oldest with enough support left, or else the newest. It is empty if the user has chosen, or EKS does not answer.
find_version() {
    versions=$(list_versions) cluster_version=
    if cluster_is_there; then
        cluster_version=$(aws eks describe-cluster --region "$region" --name "$name" --query cluster.version --output text)
    elif ! is_said kubernetes_version && [ -z "${TF_VAR_kubernetes_version-}" ]; then
        cluster_version=$(echo "$versions" | awk -v wanted=$support_wanted_days '{ last = $1 } $2 >= wanted { exit } END { print last }')
        [ -n "$cluster_version" ] || warn "cannot list the versions of EKS, and the default may be too old. Update the AWS CLI \
and allow eks:DescribeClusterVersions, or set kubernetes_version in $root/$region-$name.tfvars"
    fi
}

# Call it after find_version, with the version of the plan.
warn_of_support_end() { # VERSION
    days=$(echo "$versions" | awk -v version="$1" '$1 "" == version { print $2 }')
    if [ -z "$days" ] || [ "$days" -ge $support_wanted_days ]; then return; fi
    when="ends in about $days days"
    [ "$days" -gt 0 ] || when="has ended"
    warn "standard support for Kubernetes $1 $when. Without it, AWS refuses a new cluster and upgrades an existing one. \
Raise kubernetes_version in $root/$region-$name.tfvars; see docs/operate/aws.md#upgrades"
}
