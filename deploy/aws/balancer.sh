# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154 # deploy/up sets root, state and has_tls, and has apply_early
# The gateways' load balancer, for deploy/up: its name for the certificate, and its address for the first job.

has_balancer() {
    balancer=$(kubectl -n millrace get service millrace-api -o 'jsonpath={.status.loadBalancer.ingress[0].hostname}')
    [ -n "$balancer" ]
}

await_balancer() {
    until_true 60 has_balancer || fail "there is no load balancer; see: kubectl -n millrace describe service millrace-api"
}

# The certificate needs the balancer's name. So the Service is created before the gateways, which never start without TLS.
add_tls() {
    install_cert_manager
    if ! has_balancer 2>/dev/null; then
        apply_early '\nkind: Service\n.*\n  name: millrace-api\n' service.yaml
        await_balancer
    fi
    [ "$balancer" != "$tls_names" ] || return 0
    echo "TLS_NAMES=$balancer" >>"$state/facts"
    "$root/render" "$state"
}

answers() { curl_error=$(curl -fsS -m 5 -o "$state/answer" "$url/readyz" 2>&1); }

# Sets url.
find_gateway() {
    await_balancer
    url=http${has_tls:+s}://$balancer:8080
    say "waiting until $url answers, which takes a new balancer some minutes"
    until_true 60 answers || fail "$url does not answer this machine: $curl_error. After a timeout, check that --allow has its address"
}
