# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154 # deploy/up sets here, state, region and registry, and has log_in
# Copies the images of Redis, RabbitMQ and Alloy to the cluster's registry, for deploy/up. Docker Hub limits the pulls of an
# address; all nodes share one, and each new worker node pulls Alloy. An image that cannot be copied still comes from Docker Hub.

list_server_images() {
    sed -n 's|^ *image: \(docker\.io/[^ ]*\).*|\1|p' "$here/k8s/base/redis.yaml" "$here/k8s/components/rabbitmq-cluster/rabbitmq.yaml"
}

has_copy() { # NAME:TAG
    aws ecr describe-images --region "$region" --repository-name "${registry#*/}/${1%:*}" --image-ids "imageTag=${1#*:}" >/dev/null 2>&1
}

# Unlike pull and tag, a build gives the nodes' platform even if this machine has the image for another one.
push_copy() { # IMAGE
    say "copying $1"
    command -v docker >/dev/null && log_in &&
        echo "FROM $1" | docker build -q --pull --platform linux/amd64 -t "$registry/${1##*/}" - >/dev/null &&
        docker push -q "$registry/${1##*/}" >/dev/null
}

# Succeeds if the registry has a copy afterwards.
copy_image() { # IMAGE
    if has_copy "${1##*/}"; then
        [ -z "$should_renew" ] || push_copy "$1" || warn "cannot renew the copy of $1; the earlier one stays in use"
    elif ! push_copy "$1"; then
        warn "cannot copy $1, so the nodes pull it from Docker Hub, which limits pulls. Run this again with a Docker that \
can pull it"
        return 1
    fi
}

# The chart decides the image's tag.
copy_alloy() {
    mkdir -p "$state/values"
    rm -f "$state/values/alloy.yaml"
    alloy_tag=$(grep '^alloy ' "$here/deploy/charts/versions" | while read -r _ address chart number _; do
        helm show chart "$chart" --repo "$address" --version "$number"
    done | sed -n 's/^appVersion: *//p' | tr -d '"')
    if [ -z "$alloy_tag" ]; then
        warn "cannot read Alloy's chart, so the nodes pull its image from Docker Hub. Run this again when Helm can fetch it"
    elif copy_image "docker.io/grafana/alloy:$alloy_tag"; then
        echo "image: {registry: ${registry%%/*}, repository: ${registry#*/}/alloy}" >"$state/values/alloy.yaml"
    fi
}

# Adds a fact COPY for each server, and writes the values of the log agent's chart. The servers' tags move with each patch
# release, so existing copies are renewed if RENEW is not empty.
copy_images() { # RENEW
    should_renew=$1
    for original in $(list_server_images); do
        if copy_image "$original"; then echo "COPY=$original $registry/${original##*/}" >>"$state/facts"; fi
    done
    copy_alloy
}

# Prints a fact COPY for each copy that a server uses now, for deploy/ci/rollout. Another image would restart the server.
list_copies_in_use() { # CLUSTER
    in_use=$(kubectl -n millrace get statefulset -o 'jsonpath={.items[*].spec.template.spec.containers[*].image}') ||
        fail "cannot find out which images the servers use; see kubectl's error above"
    for original in $(list_server_images); do
        for image in $in_use; do
            case $image in *.dkr.ecr.*/"$1/${original##*/}") echo "COPY=$original $image" ;; esac
        done
    done
}
