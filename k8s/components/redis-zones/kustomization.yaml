# SPDX-License-Identifier: Apache-2.0
# The component redis-sentinel for the overlay eks. A disk stays in its first zone, so the spread is required. The
# smaller request leaves the three system nodes room for a third gateway during a rollout.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components: [../redis-sentinel]
patches:
  - target: {kind: StatefulSet, name: millrace-redis}
    patch: |-
      - {op: replace, path: /spec/template/spec/containers/0/resources/requests/cpu, value: 500m}
      - op: add
        path: /spec/template/spec/topologySpreadConstraints
        value:
          - topologyKey: topology.kubernetes.io/zone
            maxSkew: 1
            whenUnsatisfiable: DoNotSchedule
            labelSelector:
              matchLabels: {app.kubernetes.io/name: millrace-redis}
