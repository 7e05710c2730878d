# Only calls scripts, which anyone can run at home.
name: ci

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}-${{ github.event_name }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    container:
      image: debian:12
      options: --privileged --init # tests create namespaces and hosts, and wait until orphans are reaped
    timeout-minutes: 150
    steps:
      # Ubuntu's AppArmor would deny the namespace sandbox to workers that are not root.
      - run: echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - run: apt-get update && apt-get install -y git # without it, checkout fetches files but no history
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # tests/compat builds older versions
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none # on PATH is enough: the tests take the newest servers, kubectl and Terraform from conda-forge
      - run: .ci/run
      - run: ./run demo
      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        if: always()
        with:
          name: test-times
          path: build/results

  # The parts that .ci/run leaves out: product on each push, and the others every night, with random fuzzing.
  part:
    strategy:
      fail-fast: false
      matrix:
        part: >-
          ${{ fromJSON(github.event_name == 'schedule'
          && '["packages", "servers", "sanitizers", "fuzz", "systems", "cluster", "kernels", "long"]'
          || '["product"]') }}
    runs-on: ubuntu-24.04
    container:
      image: debian:12
      options: --privileged --init # tests create namespaces and hosts, and wait until orphans are reaped
    timeout-minutes: 120
    steps:
      # Ubuntu's AppArmor would deny the namespace sandbox to workers that are not root.
      - run: echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - run: apt-get update && apt-get install -y git # without it, checkout fetches files but no history
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # tests/compat builds older versions
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none # on PATH is enough: the tests take the newest servers, kubectl and Terraform from conda-forge
      - if: matrix.part == 'cluster'
        run: deploy/ci/delegate-cgroups
      - run: ./run test --strict --part ${{ matrix.part }}
      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        if: always()
        with:
          name: test-times-${{ matrix.part }}
          path: build/results
