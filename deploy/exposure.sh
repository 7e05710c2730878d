# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154 # deploy/apply sets folder
# For deploy/apply: compares what the gateways in $folder/manifests accept with who can reach them, which a gateway cannot
# see. The chart has the same rules in _exposure.tpl. Needs placement.sh, and relies on kubectl's indentation.

# True unless the gateways' setting is missing, empty or 0. A pod's own variable overrides that of a ConfigMap.
is_set() { # NAME
    value=$({
        print_object Deployment millrace-api | sed -n "/^ *- name: $1\$/{n;s/^ *value: *//;p;}"
        sed -n "s/^  $1: *//p" "$folder/manifests"
    } | sed -n '1{s/"//g;p;}')
    [ "${value:-0}" != 0 ]
}

# The example of k8s/base/commands.json does not count: like a built-in kind, it reads only the job's input.
has_own_commands() {
    is_set MILLRACE_COMMANDS_FILE &&
        tr -d ' \n\134' <"$folder/manifests" | sed 's|"argv":\["/usr/bin/sort","-k{column}"]||' | grep -q '"argv"'
}

check_open_gateways() {
    if is_set MILLRACE_ENVIRONMENTS_FILE || has_own_commands; then
        fail "these gateways accept programs or listed commands, so every call needs a key. Run deploy/secrets --keys \
$namespace, and then deploy/local, or add the component keys to your overlay. Nothing was changed"
    fi
    secret=$(fleet get secret millrace-api-keys --ignore-not-found -o name)
    [ -n "$secret" ] || return 0
    running=$(fleet get deployment millrace-api --ignore-not-found -o 'jsonpath={.spec.template.spec.containers[*].env[*].name}')
    case $running in
    *MILLRACE_API_KEY_FILE*) fail "the fleet has keys, and these manifests would open its jobs and results to everyone. Add the \
component keys, or python to keep those workers. To open it, first delete the secret millrace-api-keys. Nothing was changed" ;;
    esac
}

# Prints an Ingress or Service through which keys would reach the gateways in clear.
find_clear_route() {
    has_proxies=0
    if is_set MILLRACE_TRUSTED_PROXIES; then has_proxies=1; fi
    awk -v has_proxies=$has_proxies '
        function flush() {
            if (is_ours && kind == "Ingress") { has_ingress = 1; if (!has_tls) ingress = name }
            if (is_ours && kind == "Service" && !has_tls) service[type] = name
            is_ours = has_tls = type = ""
        }
        /^---/ { flush() } /^[a-zA-Z]/ { part = $1 } /^kind:/ { kind = $2 } /^  type:/ { type = $2 }
        part == "metadata:" && /^  name:/ { name = $2 }
        part == "spec:" && /(name: millrace-api|component: gateway)$/ { is_ours = 1 }
        /^  tls:$/ || $2 !~ /^"(false)?"$/ &&
            $1 ~ /(ssl-cert(ificate)?|certificate-(arn|id)|managed-certificates|pre-shared-cert|router\.tls(\.certresolver)?):$/ { has_tls = 1 }
        END {
            flush()
            if (ingress) print "Ingress", ingress
            else if (has_proxies && !has_ingress) exit
            else if (service["LoadBalancer"]) print "Service", service["LoadBalancer"]
            else if (service["NodePort"] && !has_ingress) print "Service", service["NodePort"]
        }' "$folder/manifests"
}

check_exposure() {
    if ! is_set MILLRACE_API_KEY_FILE; then
        if is_set MILLRACE_INSECURE; then check_open_gateways; fi
    elif ! is_set MILLRACE_TLS_CERT_FILE && ! is_set MILLRACE_PLAIN_HTTP; then
        route=$(find_clear_route)
        [ -z "$route" ] || fail "the $route has no certificate, so keys would cross the network in clear. Give it one, or \
add the component https (docs/operate/tls.md#kubernetes). If the network is private or something else adds TLS, add the \
component plain-http. Nothing was changed"
        patch_deployments millrace-api \
            '{template: {spec: {containers: [{name: api, env: [{name: MILLRACE_PLAIN_HTTP, value: "1"}]}]}}}'
    fi
}
