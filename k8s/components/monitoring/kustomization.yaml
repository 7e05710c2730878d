# SPDX-License-Identifier: Apache-2.0
# For clusters with the Prometheus Operator and Grafana in the namespace monitoring (deploy/charts/kube-prometheus-stack.yaml):
# what to scrape, dashboards, and alarms. docs/operate/monitoring.md shows how to look at them, and what to do when one rings.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [targets.yaml, monitors.yaml, rules.yaml]
configMapGenerator:
  - name: millrace-dashboards
    namespace: millrace
    files:
      - dashboards/fleet.json
      - dashboards/nodes.json
      - dashboards/gateway.json
      - dashboards/broker.json
      - dashboards/redis.json
    options:
      disableNameSuffixHash: true # under a new name the old ones would stay beside it
      labels: {grafana_dashboard: "1"} # Grafana's sidecar looks for it
replacements: # the overlay's namespace
  - source: {kind: Deployment, name: millrace-api, fieldPath: metadata.namespace}
    targets:
      - {select: {kind: ConfigMap, namespace: millrace}, fieldPaths: [metadata.namespace]}
      - {select: {kind: Deployment, namespace: millrace}, fieldPaths: [metadata.namespace]}
      - {select: {kind: NetworkPolicy, namespace: millrace}, fieldPaths: [metadata.namespace]}
      - {select: {kind: PodMonitor, namespace: millrace}, fieldPaths: [metadata.namespace]}
      - {select: {kind: PrometheusRule, namespace: millrace}, fieldPaths: [metadata.namespace]}
      - {select: {kind: Service, namespace: millrace}, fieldPaths: [metadata.namespace]}
      - {select: {kind: ServiceMonitor, namespace: millrace}, fieldPaths: [metadata.namespace]}
