name: ci

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        group: [quick, system, native]
    # Debian 12, as scripts/debian-packages.txt means it; privileged for mounts, strace and the sanitizers.
    container:
      image: node:26-bookworm
      options: --privileged
    steps:
      - uses: actions/checkout@v7
        with:
          # The lint of C++ reads what differs from the last release.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # The checks install servers and other programs with micromamba.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: bash .ci/run ${{ matrix.group }}
      - if: matrix.group == 'native'
        run: npm run test:native

  other-systems:
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, windows-2025]
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version-file: .nvmrc
          check-latest: true
      # Tests of what only Linux has are skipped by name.
      - run: CI=false npm test && CI=false npm run test:unit
        shell: bash

  package:
    uses: ./.github/workflows/package.yml

  # Builds the image, starts three nodes, and kills each of them while clients write.
  docker:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version-file: .nvmrc
          check-latest: true
      - run: node scripts/setup.mjs packages
      - run: node scripts/check-docker.mjs
