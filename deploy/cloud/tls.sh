# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154 # the caller sets here
# The steps of --tls, for deploy/up, deploy/ec2/up and deploy/ci/rollout. cert-manager keeps an authority in the cluster, and
# issues the gateways' certificate for their public names or addresses, so no domain is needed.

cert_manager=1.21.2
has_tls='' had_tls='' tls_names=''

# The file keeps the option until the cluster has it. Only a saved authority shows that a run got that far.
remember_tls() { # FOLDER IS_TRIAL
    if [ -e "$1/tls" ]; then
        has_tls=1
        [ ! -e "$1/authority.pem" ] || had_tls=1
    elif [ -n "$has_tls" ] && [ -z "$2" ]; then
        touch "$1/tls"
    fi
}

# Sets has_tls and tls_names if the fleet has got --tls, even from another machine.
find_tls() {
    found=$(kubectl -n millrace get deployment millrace-api --ignore-not-found \
        -o 'jsonpath={.metadata.annotations.millrace/tls-names}:{.spec.template.spec.containers[*].env[*].name}') ||
        fail "cannot find out whether the gateways have TLS; see kubectl's error above"
    tls_names=${found%%:*}
    if [ -n "$tls_names" ]; then
        has_tls=1 had_tls=1
    elif [ -z "$has_tls" ] && echo "$found" | grep -q MILLRACE_TLS_CERT_FILE; then
        warn "the gateways' TLS does not come from --tls. If it comes from your own overlay, apply that again after this run"
    fi
}

check_tls() { # IS_NEW
    if [ -z "$has_tls" ]; then
        warn "without --tls, API keys, inputs and results cross the internet in clear text, and this run's first job sends the admin key"
    elif [ -z "$1$had_tls" ]; then
        warn "the gateways will serve only HTTPS. Clients need the new address and the authority, and running jobs may have to run again"
    fi
}

# The webhook refuses requests for a while after its pod is ready.
is_cert_manager_ready() {
    refusal=$(kubectl apply --dry-run=server -f "$here/k8s/components/https/certificate.yaml" 2>&1 >/dev/null)
}

# Keeps an existing cert-manager. The webhook's configuration is the manifest's last object, so an interrupted installation is
# repeated. The namespace millrace must exist.
install_cert_manager() {
    webhooks=$(kubectl get validatingwebhookconfiguration -o name)
    if ! echo "$webhooks" | grep -q cert-manager; then
        say "installing cert-manager $cert_manager"
        kubectl apply --server-side --force-conflicts -f \
            "https://github.com/cert-manager/cert-manager/releases/download/v$cert_manager/cert-manager.yaml" >/dev/null
    fi
    until_true 30 is_cert_manager_ready || fail "cert-manager is not ready: $refusal. See: kubectl -n cert-manager get pods"
}

# Writes the component TREE/tls, beside a copy of k8s/. NAMES is one host name, or IPv4 addresses separated by commas.
write_tls_component() { # TREE https|https-blobs NAMES
    case $3 in
    *[!0-9.,]*) addition="path: /spec/dnsNames/-, value: $3" ;;
    *) addition="path: /spec/ipAddresses, value: [$3]" ;;
    esac
    mkdir -p "$1/tls"
    cat >"$1/tls/kustomization.yaml" <<END
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components: [../k8s/components/$2]
patches:
  - target: {kind: Certificate, name: millrace-api}
    patch: |-
      - {op: add, $addition}
  - patch: |-
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: millrace-api, namespace: millrace, annotations: {millrace/tls-names: "$3"}}
END
}

# Saves the authority's certificate, and has curl verify the gateways with it. It comes through the cluster's API, which is
# authenticated already.
trust_gateways() { # FILE
    kubectl -n millrace wait --for=condition=Ready certificate/millrace-api --timeout=300s >/dev/null ||
        fail "the gateways get no certificate; see: kubectl -n millrace describe certificate"
    authority=$(kubectl -n millrace get secret millrace-api-tls -o 'jsonpath={.data.ca\.crt}')
    [ -n "$authority" ] || fail "the secret millrace-api-tls lacks ca.crt. Use an issuer that provides it, as the component https does"
    echo "$authority" | base64 -d >"$1"
    export CURL_CA_BUNDLE="$1"
}
