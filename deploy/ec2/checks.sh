# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154 # deploy/ec2/up sets here, folder, is_new and the options
# What deploy/ec2/up checks between Terraform's plan and its question. cloud/checks.sh has the rules.

# shellcheck source=deploy/cloud/checks.sh
. "$here/deploy/cloud/checks.sh"
address_remedy="Run this again with --allow NETWORKS,ADDRESS/32 (curl https://checkip.amazonaws.com shows the address)"

# Prints a variable of the plan; a list with commas.
planned() { # NAME
    printf '%s\n' "$variables" | sed -n "s/.*\"$1\":{\"value\":\([^}]*\)}.*/\1/p" | tr -d '[]"'
}

# A security group drops the packets of other networks, so a refused address shows as a timeout.
is_shut_out() {
    found=$(output servers 2>/dev/null) || return 1
    case $found in i-*) ;; *) return 1 ;; esac # the first run broke off
    for one in $found; do
        on "$one" true 2>&1 </dev/null | grep -q 'timed out' || return 1
    done
}

check_ssh() {
    is_shut_out || return 0
    if run_terraform show -no-color "$folder/plan" | grep -qE '# aws_(vpc_security_group_ingress_rule|instance|route)'; then
        warn "no server answers to ssh now. The plan may change that"
    else
        obstacle "no server answers to ssh. They admit only $(planned admin_ranges), so this machine probably has another \
address. $address_remedy"
    fi
}

check_run() {
    variables=$(run_terraform show -json "$folder/plan" | sed 's/"planned_values":.*//')
    market=on-demand
    [ "$spot" = false ] || market=spot
    [ -n "$is_new" ] || check_ssh
    check_account "$is_new" $market "$(planned worker_instance_types | cut -d , -f 1),$(planned worker_max)" \
        "$(planned server_instance_type),3" "$(planned gateway_instance_type),2"
    check_docker # each run builds, since the tag comes from the image
    check_networks "$(planned client_ranges),$(planned admin_ranges)"
    check_address "client_ranges=$(planned client_ranges)" "admin_ranges=$(planned admin_ranges)"
    check_tls "$is_new"
    end_checks
}

await_ssh() {
    for _ in $(seq 8); do # each takes half a minute; a new instance times out too, until it has booted
        is_shut_out || return 0
    done
    fail "no server answers to ssh, so this machine is probably outside $(planned admin_ranges). $address_remedy"
}
