# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154 # deploy/apply sets here and folder
# For deploy/apply: undoes the component gateway-volume in $folder/manifests where it does not fit the fleet, and gives
# workers the key that it needs (k8s/README.md#the-volume-for-blobs). Relies on kubectl's field order and indentation.

# ---- the manifests --------------------------------------------------------------------

print_object() { # KIND NAME
    awk -v kind="$1" -v name="$2" '
        function flush() { if (found == 2) printf "%s", text; text = ""; found = 0 }
        /^---/ { flush(); next } /^[a-zA-Z]/ { part = $1 } { text = text $0 "\n" }
        $0 == "kind: " kind || part == "metadata:" && $0 == "  name: " name { found++ }
        END { flush() }' "$folder/manifests"
}

object_has() { print_object "$1" "$2" | grep -q "^[ -]*$3\$"; } # KIND NAME LINE

gateway_has() { object_has Deployment millrace-api "$1"; } # LINE

patch_deployments() { # NAME SPEC: those with this label app.kubernetes.io/name
    mkdir -p "$folder/patched"
    cp "$folder/manifests" "$folder/patched/"
    cat >"$folder/patched/kustomization.yaml" <<END
resources: [manifests]
patches:
  - target: {kind: Deployment, labelSelector: app.kubernetes.io/name=$1}
    patch: |-
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: $1}
      spec: $2
END
    render "$folder/patched" >"$folder/manifests"
}

print_blob_volume() { # DEPLOYMENT
    print_object Deployment "$1" | awk '
        function flush() { if (text ~ /\n      [ -] name: blobs\n/) printf "%s", text; text = "\n" }
        /^      [a-z]/ { part = $1; flush(); next } /^      - / { flush() } part == "volumes:" { text = text $0 "\n" }
        END { flush() }'
}

list_workers() { sed -n 's|^deployment/\(millrace-worker[^ ]*\) .*|\1|p' "$folder/objects"; }

workers_fetch_blobs() { grep -q '^ *value: /etc/millrace/worker-key/worker$' "$folder/manifests"; }

# True if the overlay has TLS, keys in another secret, or a volume for the workers' blobs. The component allows for none.
workers_must_mount() {
    workers_fetch_blobs && grep -q '^ *value: http://millrace-api:8080$' "$folder/manifests" || return 1
    if gateway_has 'name: MILLRACE_TLS_CERT_FILE'; then return; fi
    if gateway_has 'name: MILLRACE_API_KEY_FILE' && ! gateway_has 'secretName: millrace-api-keys'; then return; fi
    for worker in $(list_workers); do
        case $(print_blob_volume "$worker") in '' | *emptyDir:*) ;; *) return 0 ;; esac
    done
    return 1
}

is_claim_shared() {
    claim=$(print_blob_volume millrace-api | sed -n 's/^ *claimName: //p')
    object_has PersistentVolumeClaim "$claim" ReadWriteMany
}

# Prints a sed script that leaves the overlay's own affinities and budget out of the gateways' patches.
spare_own_rules() {
    gateway_has 'key: millrace/no-such-label' || echo 's/podAffinity: null/podAffinity: {}/'
    if print_object Deployment millrace-api | sed -n '/^ *podAffinity:/,/^ *podAntiAffinity:/p' | grep -q preferred; then
        echo 's/podAffinity: null/podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: null}/'
    fi
    gateway_has 'topologyKey: millrace/no-such-label' || echo 's/podAntiAffinity: .*/podAntiAffinity: {}/'
    object_has PodDisruptionBudget millrace-api 'minAvailable: 0%' || echo 's/{minAvailable: 1}/{}/'
}

# Adds the component shared-volume, or its part for the gateways. It comes after the overlay's patches, so it spares them.
share_volume() { # COMPONENT
    original=$here/k8s/components/shared-volume copy=$folder/shared/shared-volume lacking=none
    mkdir "$folder/shared"
    cp -R "$original" "$folder/manifests" "$folder/shared/"
    sed "$(spare_own_rules)" "$original/gateways/kustomization.yaml" >"$copy/gateways/kustomization.yaml"
    for worker in $(list_workers); do
        [ -n "$(print_blob_volume "$worker")" ] || lacking="$lacking|$worker"
    done
    sed "s/name: \"[.][*]\"/name: \"($lacking)\"/" "$original/kustomization.yaml" >"$copy/kustomization.yaml"
    printf 'resources: [manifests]\ncomponents: [%s]\n' "$1" >"$folder/shared/kustomization.yaml"
    render "$folder/shared" >"$folder/manifests"
}

# ---- the running fleet ----------------------------------------------------------------

has_earlier_placement() {
    gateways=$(fleet get deployment millrace-api --ignore-not-found \
        -o 'jsonpath={.metadata.name}:{.metadata.annotations.millrace/mounted-by}') || exit 1
    [ -n "$gateways" ] && [ "$gateways" != millrace-api:gateways ]
}

running_workers_fetch_blobs() {
    variables=$(fleet get deployment -l app.kubernetes.io/name=millrace-worker \
        -o 'jsonpath={.items[*].spec.template.spec.containers[*].env[*].name}') || exit 1
    echo "$variables" | grep -q MILLRACE_BLOB_URL
}

# A running fleet keeps its placement, since its ReadWriteOnce volume may be on NFS.
choose_placement() {
    gateway_has 'millrace/mounted-by: gateways' || return 0
    advice="If the volume for blobs attaches to only one of several nodes, see k8s/README.md#the-volume-for-blobs"
    if workers_must_mount; then
        say "this overlay has its own TLS, keys or volume, so workers mount the volume. $advice" >&2
        share_volume shared-volume
    elif has_earlier_placement; then
        say "the gateways keep their placement and budget. $advice" >&2
        if workers_fetch_blobs && ! running_workers_fetch_blobs; then
            share_volume shared-volume
        else
            share_volume shared-volume/gateways
        fi
    elif is_claim_shared; then
        share_volume shared-volume/gateways
    fi
}

# A fleet without the secret needs no key. Workers read theirs only when they start.
give_workers_a_key() {
    workers_fetch_blobs || return 0
    secret=$(fleet get secret millrace-api-keys --ignore-not-found -o name)
    [ -n "$secret" ] || return 0
    ensure_worker_key
    [ ! -f "$folder/new/worker" ] || fleet rollout restart deployment -l app.kubernetes.io/name=millrace-worker
}
