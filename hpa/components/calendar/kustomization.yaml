# SPDX-License-Identifier: Apache-2.0
# Working hours: so many pods are there from Monday to Friday, whatever the queue says, so that the first job of a morning
# waits for no node. More than they can do is scaled by the work as before, and outside of these hours nothing is kept.
# They are paid for whether they work or not: put in the least load of your hours, and the zone that they are told in. For
# another kind, another patch and another replacement: KEDA ignores a trigger that the formula does not name.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: ScaledObject, name: millrace-worker-matrix}
    patch: |-
      - op: add
        path: /spec/triggers/1 # overlays set the zone and the hours by this index
        value:
          type: cron
          name: hours
          metadata: {timezone: Etc/UTC, start: 45 7 * * 1-5, end: 0 18 * * 1-5, desiredReplicas: "4"}
      - {op: replace, path: /spec/advanced/scalingModifiers/formula, value: "max(slots ?? jobs ?? 1, hours * 4 )"}
replacements: # the factor is the overlay's slots of a pod; from the Deployment, since cpu-hpa deletes the ScaledObject
  - source:
      kind: Deployment
      name: millrace-worker-matrix
      fieldPath: spec.template.spec.containers.[name=worker].env.[name=MILLRACE_SLOTS].value
    targets:
      - select: {kind: ScaledObject, name: millrace-worker-matrix}
        fieldPaths: [spec.advanced.scalingModifiers.formula]
        options: {delimiter: " ", index: 7}
