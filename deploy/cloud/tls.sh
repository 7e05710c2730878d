# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154,SC2034 # the caller sets here, and reads has_tls
# TLS or plain HTTP, for deploy/up, deploy/ec2/up and deploy/ci/rollout. With TLS, cert-manager keeps an authority in the cluster,
# and issues the gateways' certificate for their public names or addresses, so no domain is needed.
#
# A new fleet gets TLS. The choice is kept in the fleet's folder, as a file with the option's name, and for other machines in an
# annotation of the gateways. Where the two differ, TLS wins: only --plain-http takes it from a fleet.

cert_manager=1.21.2
tls_option='' tls_choice='' # tls, plain-http or empty: what this run was given, and what the fleet gets
has_tls='' had_tls='' tls_names='' tls_folder=''

choose_tls() { # tls|plain-http
    tls_choice=$1 has_tls=
    [ "$1" != tls ] || has_tls=1
}

take_tls_option() { # --tls|--plain-http
    [ "${tls_option:=${1#--}}" = "${1#--}" ] || fail "--tls and --plain-http contradict each other. Give one of them"
}

save_tls_choice() {
    touch "$tls_folder/$tls_choice"
    if [ -n "$has_tls" ]; then rm -f "$tls_folder/plain-http"; else rm -f "$tls_folder/tls"; fi
}

remember_tls() { # FOLDER IS_TRIAL
    tls_folder=$1
    for saved in plain-http tls; do
        [ ! -e "$1/$saved" ] || choose_tls $saved
    done
    [ ! -e "$1/authority.pem" ] || had_tls=$has_tls # only a saved authority shows that a run got that far
    [ -n "$tls_option" ] || return 0
    choose_tls "$tls_option"
    [ -n "$2" ] || save_tls_choice
}

# Adds what the cluster knows of the choice, and sets tls_names to the names in its certificate.
find_tls() {
    notes=.metadata.annotations.millrace
    found=$(kubectl -n millrace get deployment millrace-api --ignore-not-found \
        -o "jsonpath={$notes/tls-names}:{$notes/plain-http}:{.spec.template.spec.containers[*].env[*].name}") ||
        fail "cannot find out whether the gateways have TLS; see kubectl's error above"
    case $tls_option,$found in
    plain-http,[!:]*) ;;
    *,[!:]*)
        choose_tls tls
        had_tls=1 tls_names=${found%%:*}
        ;;
    *,:chosen:*)
        had_tls=
        [ -n "$tls_choice" ] || choose_tls plain-http
        ;;
    esac
    case $tls_choice,$found in
    plain-http,:*MILLRACE_TLS_CERT_FILE*) warn "this run removes the TLS of your own overlay. Apply that again afterwards" ;;
    esac
}

# Either default would harm an existing fleet: TLS locks out its clients, and plain HTTP sends the admin's key in clear.
need_tls_choice() { # COMMAND that takes the options
    [ -z "$tls_choice" ] || return 0
    fail "the fleet exists, and has no record of TLS. Nothing was changed. Run $1 once with --tls (clients then need the new \
address and the authority's certificate), or with --plain-http (keys and data cross the internet in clear text)"
}

settle_tls() { # IS_NEW
    [ -z "$1" ] || choose_tls "${tls_choice:-tls}"
    need_tls_choice this
}

check_tls() { # IS_NEW
    [ -n "$1$tls_choice" ] || end_billed_steps # or the refusal would be followed by the advice to repeat this run
    settle_tls "$1"
    if [ -n "$has_tls" ] && [ -z "$1$had_tls" ]; then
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

# Writes the component TREE/plain-http. The annotation tells this choice from an overlay whose balancer ends TLS.
write_plain_http_component() { # TREE
    mkdir -p "$1/plain-http"
    cat >"$1/plain-http/kustomization.yaml" <<END
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components: [../k8s/components/plain-http]
patches:
  - patch: |-
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: millrace-api, namespace: millrace, annotations: {millrace/plain-http: chosen}}
END
}

# Saves the authority's certificate, and has curl and deploy/first-job verify the gateways with it. It comes through the
# cluster's API, which is authenticated already.
trust_gateways() { # FILE
    kubectl -n millrace wait --for=condition=Ready certificate/millrace-api --timeout=300s >/dev/null ||
        fail "the gateways get no certificate; see: kubectl -n millrace describe certificate"
    authority=$(kubectl -n millrace get secret millrace-api-tls -o 'jsonpath={.data.ca\.crt}')
    [ -n "$authority" ] || fail "the secret millrace-api-tls lacks ca.crt. Use an issuer that provides it, as the component https does"
    echo "$authority" | base64 -d >"$1"
    export CURL_CA_BUNDLE="$1" MILLRACE_TLS_GATEWAY_CA_FILE="$1"
}

print_authority() {
    [ -n "$has_tls" ] || return 0
    echo "export MILLRACE_TLS_GATEWAY_CA_FILE=$tls_folder/authority.pem"
    say "curl needs: --cacert $tls_folder/authority.pem"
}
