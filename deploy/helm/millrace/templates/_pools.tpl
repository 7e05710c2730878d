{{/* SPDX-License-Identifier: Apache-2.0
What follows from workers.pools (docs/reference/helm.md#pools). */}}

{{/* YAML: each pool by the name of its queue, with the values of the kind run that it does not replace. `pool` is its name. */}}
{{- define "millrace.pools" }}
{{- $run := (include "millrace.kinds" . | fromYaml).run }}
{{- range $name, $own := .Values.workers.pools }}
  {{- if kindIs "map" $own }} {{- /* null removes a pool */}}
    {{- include "millrace.checkPool" (list $name $own $run) }}
    {{- $pool := merge (dict "pool" $name "minReplicas" 0 "resources" dict) (omit $run "minReplicas" "resources") }}
    {{- range $key, $value := $own }}{{ $_ := set $pool $key $value }}{{ end }}
run-{{ $name }}: {{ include "millrace.poolResources" (list $pool $run) | fromJson | set $pool "resources" | toJson }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Takes a list of a pool's name, its own values and those of the kind run. Helm renders checks.yaml too late for these. */}}
{{- define "millrace.checkPool" }}
{{- $name := first . }}
{{- $own := index . 1 }}
{{- if not (last .) }}
  {{- fail "pools are for the kind run: set python.enabled=true and keep workers.kinds.run, or remove workers.pools" }}
{{- else if eq $name "default" }}
  {{- fail "the pool default is the workers of the kind run: move workers.pools.default to workers.kinds.run" }}
{{- else if not (regexMatch "^[a-z]([a-z0-9-]{0,18}[a-z0-9])?$" $name) }}
  {{- fail (printf "rename the pool %q: a name is up to 20 lower-case letters, digits and -, beginning with a letter and not ending with -" $name) }}
{{- else if not (or $own.byName (and $own.slots $own.memoryMax)) }}
  {{- fail (printf "workers.pools.%s has no size: set slots and memoryMax, or byName=true if jobs must name the pool" $name) }}
{{- end }}
{{- end }}

{{/* The bytes of all slots of a pod. Takes the values of a pool or kind. */}}
{{- define "millrace.offeredBytes" }}{{ include "millrace.bytes" .memoryMax | mul .slots }}{{ end }}

{{/* JSON. Takes a list of the values of a pool and of the kind run. Adds each resource that the pool neither requests nor limits.
The worker itself gets 512 MiB and 32 for each slot. An eighth of each CPU is left for the node's daemons. */}}
{{- define "millrace.poolResources" }}
{{- $pool := first . }}
{{- $memory := div (include "millrace.offeredBytes" $pool) 1048576 | add 512 (mul 32 $pool.slots) | printf "%dMi" }}
{{- $derived := dict
  "requests" (dict "memory" $memory "cpu" (mul 875 $pool.slots | printf "%dm"))
  "limits" (dict "memory" $memory "cpu" (toString $pool.slots)) }}
{{- $given := merge dict (dig "requests" dict $pool.resources) (dig "limits" dict $pool.resources) }}
{{- range $side, $amounts := $derived }}
  {{- $_ := pick (dig $side dict (last $).resources) "ephemeral-storage" | merge $amounts }}
  {{- range keys $given }}{{ $_ := unset $amounts . }}{{ end }}
{{- end }}
{{- merge $derived $pool.resources | toJson }}
{{- end }}

{{/* The memory of a slot in the pool default, as worker/process/size.c computes it. */}}
{{- define "millrace.defaultSlotSize" }}
{{- $run := (include "millrace.kinds" . | fromYaml).run }}
{{- with get .Values.settings "MILLRACE_MEMORY_TOTAL" | include "millrace.bytes" | int64 }}
{{- div (add . $run.slots -1) $run.slots }}
{{- else }}
{{- $run.memoryMax }}
{{- end }}
{{- end }}

{{/* MILLRACE_POOLS, or nothing. A job takes the first pool that fits, so after default they are sorted by the memory of a pod. */}}
{{- define "millrace.poolList" }}
{{- $entries := dict }}
{{- range include "millrace.pools" . | fromYaml }}
  {{- $rank := printf "%020s %s" (include "millrace.offeredBytes" .) .pool }}
  {{- $_ := empty .byName | ternary (printf "%s:%vx%s" .pool .slots .memoryMax) .pool | set $entries $rank }}
{{- end }}
{{- if $entries -}}
default:{{ (include "millrace.kinds" . | fromYaml).run.slots }}x{{ include "millrace.defaultSlotSize" . }}
{{- range $entries }},{{ . }}{{ end }}
{{- end }}
{{- end }}

{{/* The components of the pods that run clients' code, with commas. */}}
{{- define "millrace.runComponents" -}}
run{{ range $queue, $_ := include "millrace.pools" . | fromYaml }}, {{ $queue }}{{ end }}
{{- end }}
