{{- /* SPDX-License-Identifier: Apache-2.0
Renders nothing. It stops an installation or upgrade that cannot work, before anything is changed. */ -}}
{{- $namespace := .Release.Namespace }}

{{- /* Values that the schema cannot check, or not with a useful message. */}}
{{- range $server := list "rabbitmq" "redis" }}
  {{- $values := get $.Values $server }}
  {{- if not (or $values.embedded $values.existingSecret) }}
    {{- fail (printf "%s.embedded is false: set %s.existingSecret to a secret with your server's URL" $server $server) }}
  {{- end }}
{{- end }}
{{- if and .Values.rabbitmq.embedded (ne .Values.rabbitmq.vhost "/") }}
  {{- fail "the embedded RabbitMQ has only the vhost /: remove rabbitmq.vhost, or set rabbitmq.embedded=false" }}
{{- end }}
{{- range $queue, $worker := include "millrace.workers" . | fromYaml }}
  {{- if gt (int $worker.minReplicas) (int $worker.maxReplicas) }}
    {{- $owner := empty $worker.pool | ternary (print "kind " $queue) (print "pool " $worker.pool) }}
    {{- if eq $queue "builtin" }}{{ $owner = "set workers.builtin" }}{{ end }}
    {{- fail (printf "minReplicas of the %s is above its maxReplicas: lower the one or raise the other" $owner) }}
  {{- end }}
{{- end }}
{{- $valueOf := dict
  "AMQP_URL" "rabbitmq.existingSecret" "REDIS_URL" "redis.existingSecret" "TLS_CA_FILE" "tls.caSecret"
  "API_KEY_FILE|PROGRAM_KEY_FILE|INSECURE" "keys" "COMMANDS_FILE" "commands" "ENVIRONMENTS_FILE" "python"
  "BUCKETS_FILE|GATEWAY_URL" "buckets" "BLOB_(DIR|URL|KEY_FILE|BUCKET.*)" "blobs" "SLOTS|KINDS|MEMORY_MAX" "workers"
  "TIMEOUT_MAX_SECONDS|GRACE_SECONDS" "timeLimitSeconds" "SCALE_HORIZON_SECONDS" "scaling.horizonSeconds"
  "LISTEN|(METRICS_|PROBE_)?PORT" "gateway.service" "TLS_(CERT|KEY)_FILE" "ingress" "POOLS?" "workers.pools"
  "RESIDENT" "workers.resident" }}
{{- range $setting, $_ := .Values.settings }}
  {{- range $pattern, $value := $valueOf }}
    {{- if regexMatch (printf "^MILLRACE_(%s)$" $pattern) $setting }}
      {{- fail (printf "settings.%s is managed by the chart: remove it, and see the value %s" $setting $value) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- with include "millrace.unknownSettings" . }}
  {{- if has $.Values.image.tag (list "" $.Chart.AppVersion) }} {{- /* other images may have more settings; NOTES.txt warns */}}
    {{- fail (printf "Millrace %s has no setting %s, so no pod would start: correct the name in settings (docs/reference/settings.md)" $.Chart.AppVersion .) }}
  {{- end }}
{{- end }}

{{- with include "millrace.clearRoute" . }}
  {{- if not (has (toString $.Values.settings.MILLRACE_PLAIN_HTTP) (list "1" "true")) }}
    {{- fail (print . ". If the network is private or something else adds TLS, set settings.MILLRACE_PLAIN_HTTP=1") }}
  {{- end }}
{{- end }}

{{- /* Pools. The gateways place jobs by the declared sizes, so the pods must have room for them. */}}
{{- with $pools := include "millrace.pools" . | fromYaml }}
  {{- if gt (len $pools) 7 }}
    {{- fail (printf "workers.pools has %d pools, and takes up to 7: remove some" (len $pools)) }}
  {{- end }}
  {{- $default := set (include "millrace.kinds" $ | fromYaml).run "memoryMax" (include "millrace.defaultSlotSize" $) }}
  {{- range set $pools "run" $default }}
    {{- $path := empty .pool | ternary "workers.kinds.run" (print "workers.pools." .pool) }}
    {{- $slotBytes := include "millrace.bytes" .memoryMax | int64 }}
    {{- $limit := dig "limits" "memory" "" .resources }}
    {{- if or (lt $slotBytes 67108864) (gt $slotBytes 1099511627776) }}
      {{- fail (printf "%s has slots of %s: set its memoryMax to between 64M and 1024G" $path .memoryMax) }}
    {{- else if and $limit (le (include "millrace.quantityBytes" $limit | int64) (mul .slots $slotBytes)) }}
      {{- fail (printf "%s has a memory limit of %v, too little for the worker and %v slots of %s: raise resources.limits.memory, or lower slots or memoryMax" $path $limit .slots .memoryMax) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- if and (include "millrace.hasMonitoring" .) (not (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1")) }}
  {{- fail (print "the cluster has no Prometheus Operator (monitoring.coreos.com/v1): install it "
    "(docs/operate/monitoring.md#install-it), or set monitoring.enabled=false.\n"
    "helm template does not ask the cluster: add --api-versions monitoring.coreos.com/v1") }}
{{- end }}

{{- /* KEDA. */}}
{{- if .Values.scaling.keda }}
  {{- if not (.Capabilities.APIVersions.Has "keda.sh/v1alpha1") }}
    {{- fail (print "the cluster has no KEDA (keda.sh/v1alpha1), which scales the workers. Install it:\n"
      "  helm install keda keda --repo https://kedacore.github.io/charts -n keda --create-namespace --wait\n"
      "or run a fixed number of workers with --set scaling.keda=false.\n"
      "helm template does not ask the cluster: add --api-versions keda.sh/v1alpha1") }}
  {{- end }}
  {{- /* The fallback behavior scalingModifiers is new in 2.20. A CRD that lists no fields counts as new. */}}
  {{- with lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" "scaledobjects.keda.sh" }}
    {{- with dig "schema" "openAPIV3Schema" "properties" "spec" "properties" dict (first .spec.versions) }}
      {{- if not (dig "fallback" "properties" "behavior" "enum" list . | has "scalingModifiers") }}
        {{- fail "KEDA is older than 2.20: upgrade it, or run a fixed number of workers with --set scaling.keda=false" }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- $api := lookup "apiregistration.k8s.io/v1" "APIService" "" "v1beta1.external.metrics.k8s.io" }}
  {{- $found := dig "spec" "service" "namespace" .Values.scaling.kedaNamespace $api }}
  {{- if and .Values.networkPolicy.enabled (ne $found .Values.scaling.kedaNamespace) }}
    {{- fail (printf "KEDA runs in the namespace %s, which the network policies would block: set scaling.kedaNamespace=%s" $found $found) }}
  {{- end }}
{{- end }}

{{- /* Secrets: the name from the values, the name in use, and the keys that it needs. */}}
{{- $secrets := list
  (list .Values.rabbitmq.existingSecret (include "millrace.brokerSecret" .) (dict "amqp-url" true
    "definitions" .Values.rabbitmq.embedded
    "keda-host" .Values.scaling.keda "keda-username" .Values.scaling.keda "keda-password" .Values.scaling.keda))
  (list .Values.redis.existingSecret (include "millrace.storeSecret" .) (dict "redis-url" true "password" .Values.redis.embedded))
  (list .Values.keys.existingSecret (include "millrace.keySecret" .) (dict "keys" true "worker" (include "millrace.workersFetchBlobs" .))) }}
{{- with .Values.tls.caSecret }}
  {{- $secrets = append $secrets (list . . (dict "ca.crt" true)) }}
{{- end }}
{{- range $secrets }}
  {{- $name := index . 1 }}
  {{- $secret := lookup "v1" "Secret" $namespace $name }}
  {{- if and (first .) (not $secret) (include "millrace.seesCluster" $) }}
    {{- fail (printf "the namespace %s has no secret %s: create it first (docs/operate/helm.md#secrets)" $namespace $name) }}
  {{- end }}
  {{- range $key, $isNeeded := last . }}
    {{- if and $secret $isNeeded (not (hasKey ($secret.data | default dict) $key)) }}
      {{- fail (printf "the secret %s lacks the key %s: add it (docs/operate/helm.md#secrets)" $name $key) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- /* Immutable fields. The API server would refuse them too, but only after other objects have changed. */}}
{{- range $server := list "rabbitmq" "redis" }}
  {{- $values := get $.Values $server }}
  {{- with and $values.embedded (lookup "apps/v1" "StatefulSet" $namespace (print "millrace-" $server)) }}
    {{- $claim := (first .spec.volumeClaimTemplates).spec }}
    {{- $size := $claim.resources.requests.storage }}
    {{- $class := $claim.storageClassName | default "" }}
    {{- if or (ne $size $values.volume.size) (ne $class $values.volume.storageClass) }}
      {{- fail (printf "%s.volume cannot change in place: keep size %s and storageClass %q, or see docs/operate/helm.md#volumes" $server $size $class) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $blobClaim := lookup "v1" "PersistentVolumeClaim" $namespace "millrace-blobs" }}
{{- if and $blobClaim (include "millrace.hasBlobVolume" .) }}
  {{- $mode := first $blobClaim.spec.accessModes }}
  {{- $class := $blobClaim.spec.storageClassName | default "" }}
  {{- if or (ne $mode .Values.blobs.volume.accessMode) (ne $class (.Values.blobs.volume.storageClass | default $class)) }}
    {{- fail (printf "blobs.volume cannot change in place: keep accessMode %s and storageClass %q, or see docs/operate/helm.md#volumes" $mode $class) }}
  {{- end }}
{{- end }}

{{- /* One Redis node or three. */}}
{{- if include "millrace.hasSentinel" . }}
  {{- if not .Values.redis.embedded }}
    {{- fail "redis.replicas is only for the embedded Redis: remove it, or set redis.embedded=true" }}
  {{- end }}
  {{- with (lookup "v1" "Secret" $namespace (include "millrace.storeSecret" .)).data }}
    {{- if or (regexMatch "[/%]" (b64dec .password)) (regexMatch "/0*[1-9][0-9]*$" (get . "redis-url" | b64dec)) }}
      {{- fail "three Redis nodes need database 0 and a password without / and %: change the secret first (docs/operate/redis.md#limits)" }}
    {{- end }}
  {{- end }}
{{- else if .Values.redis.embedded }}
  {{- $set := lookup "apps/v1" "StatefulSet" $namespace "millrace-redis" }}
  {{- if and (eq (dig "spec" "replicas" 0 $set | int) 3) (lt (dig "status" "readyReplicas" 0 $set | int) 3) }}
    {{- $first := lookup "v1" "Pod" $namespace "millrace-redis-0" }}
    {{- if not (and $first (has "redis-server" (first $first.spec.containers).command)) }}
      {{- fail "not all three Redis nodes are ready, so the one that would remain may lack data: wait, or see docs/operate/redis.md#back-to-one-node" }}
    {{- end }}
  {{- end }}
{{- end }}

{{- /* Changes that would make the stored blobs unreadable. */}}
{{- $bucket := lookup "v1" "ConfigMap" $namespace "millrace-blob-bucket" | dig "data" "MILLRACE_BLOB_BUCKET" "" }}
{{- if and $bucket (ne $bucket .Values.blobs.bucket.url) }}
  {{- fail (printf "the fleet's blobs are in %s: keep that as blobs.bucket.url. To abandon them: kubectl -n %s delete configmap millrace-blob-bucket" $bucket $namespace) }}
{{- end }}
{{- if and .Release.IsUpgrade $blobClaim (not $bucket) (not (include "millrace.hasBlobVolume" .)) }}
  {{- fail "the fleet's blobs are on the volume millrace-blobs: set blobs.bucket.keepVolume=true until they have expired" }}
{{- end }}
