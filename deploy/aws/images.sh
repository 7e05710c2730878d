# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154 # deploy/up sets here, version, region, name, state, registry and has_python
# Builds Millrace's images and pushes them to the cluster's registry, for deploy/up.

# The tag has a checksum of all that goes into the images, so no machine builds the same sources twice.
image_tag() (
    cd "$here" || exit
    printf %s- "$version"
    find CMakeLists.txt CMakePresets.json api cli clients/python/millrace/packer common docker kinds deploy/conda/client.sh \
        tools/packages.txt tools/toolchain.sh worker -type f ! -name '*.pyc' |
        LC_ALL=C sort | xargs cksum | { sha256sum 2>/dev/null || shasum -a 256; } | cut -c1-12
)

for_each_image() { # FUNCTION, which gets NAME FILE [TARGET]
    "$1" millrace-api Dockerfile.api
    "$1" millrace-worker Dockerfile.worker worker
    "$1" millrace-worker-image Dockerfile.worker worker-image
    [ -z "$has_python" ] || "$1" millrace-worker-python Dockerfile.worker worker-python
}

# Sets digest. False if the registry lacks the image.
find_digest() { # NAME
    digest=$(aws ecr describe-images --region "$region" --repository-name "$name/$1" --image-ids "imageTag=$tag" \
        --query 'imageDetails[0].imageDigest' --output text 2>/dev/null) && [ "${digest%%:*}" = sha256 ]
}

print_if_missing() { find_digest "$1" || echo "$1"; }

must_build() {
    tag=$(image_tag)
    [ -n "$(for_each_image print_if_missing)" ]
}

log_in() {
    [ -z "$has_login" ] || return 0
    aws ecr get-login-password --region "$region" | docker login -u AWS --password-stdin "${registry%%/*}" >/dev/null
    has_login=1
}

make_image() { # NAME FILE [TARGET]
    if ! find_digest "$1"; then
        need docker
        log_in
        say "building $1"
        # The nodes are x86. On another processor, Docker must emulate it.
        docker build -q --platform linux/amd64 -t "$registry/$1:$tag" ${3:+--target "$3"} -f "$here/docker/$2" "$here" >/dev/null
        docker push -q "$registry/$1:$tag" >/dev/null
        find_digest "$1" || fail "the registry has no $name/$1:$tag after the push"
    fi
    echo "$1 $registry/$1@$digest" >>"$state/images.new"
}

make_images() {
    tag=$(image_tag)
    has_login=
    : >"$state/images.new"
    for_each_image make_image
    mv "$state/images.new" "$state/images"
    say "images are $tag"
}
