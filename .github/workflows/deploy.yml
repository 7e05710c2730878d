# A version goes out: its images are built once, and what runs in staging runs in production, by digest. The environments hold
# what differs (docs/operate/cicd.md), and who has to approve.
name: deploy

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  images:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    environment: staging
    permissions:
      id-token: write
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: aws-actions/configure-aws-credentials@e1253824e5c10ff9df46874f81ed3ec929e19cfd # v6.3.0
        with:
          role-to-assume: ${{ vars.DEPLOY_ROLE }}
          aws-region: ${{ vars.REGION }}
      - uses: docker/setup-buildx-action@f87e5991a6d7451dcb8d9637bfbc97413f497069 # v4.4.1
      - run: deploy/ci/images "$REGISTRY" build/images
        env:
          REGISTRY: ${{ vars.REGISTRY }}
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: images
          path: build/images/images
          if-no-files-found: error

  staging:
    needs: images
    uses: ./.github/workflows/rollout.yml
    permissions:
      id-token: write
      contents: read
    with:
      environment: staging

  production:
    needs: staging
    uses: ./.github/workflows/rollout.yml
    permissions:
      id-token: write
      contents: read
    with:
      environment: production
