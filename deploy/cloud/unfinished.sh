# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154 # the caller sets region and name
# The last message of a run that fails or is interrupted: what costs money, and how to go on or remove it.
# Source this while "$@" still has the script's arguments.

billed_state=
command_line=$(printf '%s\n' "$0" "$@" | sed "/ /s/.*/'&'/" | paste -s -d ' ' -)

# Reads the output of `terraform state list`.
list_billed() {
    awk -F . 'BEGIN {
        what["aws_eks_cluster"] = "EKS control plane, with any load balancer and disks that the cluster has created"
        what["aws_eks_node_group"] = "node groups, for their running nodes"
        what["aws_autoscaling_group"] = "groups of workers, for their running instances"
        what["aws_instance"] = "instances"
        what["aws_nat_gateway"] = "NAT gateways"
        what["aws_eip"] = "public addresses"
        what["aws_ebs_volume"] = "data volumes"
        what["aws_efs_file_system"] = what["aws_s3_bucket"] = what["aws_ecr_repository"] = "stores of files and images, by their content"
    }
    $1 in what { count[what[$1]]++ }
    END { for (one in count) print "    " one ": " count[one] }' | sort
}

report_unfinished() {
    [ -n "$billed_state" ] || return 0
    billed=$("$billed_state" state list 2>/dev/null | list_billed)
    if [ -n "$billed" ]; then
        say "the run did not finish. These parts of $name in $region cost money until you remove them:"
        echo "$billed"
    else
        say "the run did not finish. Terraform's state shows nothing billed, or cannot be read. Any instance, control plane or \
NAT gateway of $name in $region costs money until you remove it"
    fi
    say "to go on: $command_line"
    [ "${0##*/}" = down ] || say "to remove everything: $(dirname "$0")/down $region $name"
} >&2

# Until end_billed_steps, any exit prints the message.
begin_billed_steps() { # FUNCTION that runs Terraform
    billed_state=$1
    trap report_unfinished EXIT
    trap 'exit 1' HUP INT TERM
}

end_billed_steps() { billed_state=; }
