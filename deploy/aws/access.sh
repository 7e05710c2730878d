# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154 # the caller sets region and name
# Whether this machine can reach the cluster's API, which admits only the networks of api_ranges. For deploy/up and deploy/down.

# Sets api_error.
api_answers() { api_error=$(kubectl get --raw /version --request-timeout=10s 2>&1 >/dev/null); }

# EKS drops the packets of other networks, so a refused address shows as a timeout.
has_api_timed_out() { echo "$api_error" | grep -qE 'i/o timeout|Timeout|timed out|deadline exceeded'; }

admitted_networks() {
    aws eks describe-cluster --region "$region" --name "$name" --output text \
        --query "join(',', cluster.resourcesVpcConfig.publicAccessCidrs)"
}

# Prints cause and remedy after api_answers has failed.
explain_api_error() { # REMEDY_FOR_AN_ADDRESS
    if has_api_timed_out; then
        echo "the cluster's API does not answer. It admits only $(admitted_networks), so this machine probably has another \
address (curl https://checkip.amazonaws.com shows it). $1"
    else
        echo "kubectl cannot use the cluster: $api_error. It needs the credentials that created the cluster, or one of its admins"
    fi
}

# Adds networks to those of the API. This bypasses Terraform, which would also apply every other pending change.
admit() { # NETWORKS
    admitted=$(admitted_networks)
    wanted=$(echo "$admitted,$1" | tr -d ' ' | tr , '\n' | awk 'NF && !seen[$0]++' | paste -s -d , -)
    if [ "$wanted" != "$admitted" ]; then # EKS refuses an update that changes nothing
        aws eks update-cluster-config --region "$region" --name "$name" --resources-vpc-config \
            "endpointPublicAccess=true,endpointPrivateAccess=true,publicAccessCidrs=$wanted" >/dev/null ||
            fail "EKS did not admit $1; see above. --allow takes public networks, such as 203.0.113.7/32. Nothing was removed"
    fi
    say "waiting until the cluster's API admits $1, which takes some minutes"
    until_true 30 api_answers || fail "$(explain_api_error 'Correct --allow'). Nothing was removed"
    aws eks wait cluster-active --region "$region" --name "$name" # a cluster cannot be deleted during an update
}
