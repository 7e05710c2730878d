# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# The number of Redis nodes of an EKS cluster, for deploy/up and deploy/ci/rollout.

# Prints the number that the fleet has, or 3 for a new one. The claims decide while the StatefulSet is deleted, as for a restore.
count_redis_nodes() {
    found=$(kubectl -n millrace get statefulset/millrace-redis pvc/data-millrace-redis-0 pvc/data-millrace-redis-1 \
        --ignore-not-found -o 'custom-columns=:.metadata.name,:.spec.template.spec.containers[0].command[*]') ||
        fail "cannot find out how many Redis nodes the fleet has; see kubectl's error above"
    case $found in
    *redis-server*) echo 1 ;;
    *redis-node* | *data-millrace-redis-1*) echo 3 ;;
    *millrace-redis*) echo 1 ;;
    *) echo 3 ;;
    esac
}
