{{/* SPDX-License-Identifier: Apache-2.0
Whether keys would cross a network in clear, which a gateway cannot see. deploy/exposure.sh has the same rules. */}}

{{/* Takes annotations. "true" if one of them gives a cloud's balancer or an ingress controller a certificate. */}}
{{- define "millrace.namesCertificate" }}
{{- $pattern := "(ssl-cert(ificate)?|certificate-(arn|id)|managed-certificates|pre-shared-cert|router[.]tls([.]certresolver)?)$" }}
{{- $isFound := false }}
{{- range $name, $value := . }}
  {{- $isFound = or $isFound (and (regexMatch $pattern $name) $value (ne $value "false")) }}
{{- end }}
{{- if $isFound }}true{{ end }}
{{- end }}

{{- define "millrace.ingressHasTls" }}
{{- if or .Values.ingress.tlsSecret (include "millrace.namesCertificate" .Values.ingress.annotations) }}true{{ end }}
{{- end }}

{{/* What lets keys travel in clear, and how to give it TLS; or nothing. A cloud's ingress reaches pods by a node port.
Beside an ingress, the trusted proxies are its controller, and say nothing about TLS. */}}
{{- define "millrace.clearRoute" }}
{{- $service := .Values.gateway.service }}
{{- $hasIngress := .Values.ingress.host }}
{{- if and $hasIngress (not (include "millrace.ingressHasTls" .)) -}}
ingress.host has no certificate, so keys would cross the network in clear: set ingress.tlsSecret
{{- else if not (or (eq $service.type "ClusterIP") (include "millrace.namesCertificate" $service.annotations)
  (and $hasIngress (eq $service.type "NodePort")) (and (not $hasIngress) .Values.settings.MILLRACE_TRUSTED_PROXIES)) -}}
gateway.service.type {{ $service.type }} has no certificate, so keys would cross the network in clear: use ClusterIP with
{{- " ingress.host and ingress.tlsSecret, or name the balancer's certificate in gateway.service.annotations" }}
{{- end }}
{{- end }}
