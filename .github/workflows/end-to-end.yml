# A cluster of one node: from nothing to N workers under a burst, and back to nothing, with no job lost.
name: end-to-end

on:
  push:
    branches: [main]
  pull_request:
    paths: [api/**, common/**, worker/**, docker/**, k8s/**, hpa/**, deploy/**, loadtest/**, .github/workflows/end-to-end.yml]

permissions:
  contents: read

concurrency:
  group: end-to-end-${{ github.ref }}
  cancel-in-progress: true

jobs:
  kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      # KEDA 2.20 is tested up to this version; kind's own default goes on.
      - run: kind create cluster --wait 180s --image kindest/node:v1.35.8@sha256:07b2536e30b803ed61d1677a79df6115f798ce64c80f9e22f6ed45afd09323c0
      - run: deploy/ci/end-to-end
      - if: always()
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: end-to-end
          path: build/end-to-end
