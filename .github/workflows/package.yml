# Builds the tarball with the addons of all platforms, and tests it on each of them.
name: package

on:
  workflow_call:

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    # The system whose compiler scripts/prebuilds.mjs is tested with.
    container: node:20-bookworm
    steps:
      - uses: actions/checkout@v5
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends g++-mingw-w64-x86-64-posix
      - run: npm run prebuilds
        env:
          # A release is built only with the compiler whose hash is pinned.
          VARVE_DOWNLOADS: makers
      # The npm page resolves the README's links against this address, and provenance requires it.
      - run: npm pkg set repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
      - run: npm pack && mv varve-*.tgz varve.tgz
      - uses: actions/upload-artifact@v6
        with:
          name: package
          path: varve.tgz
          if-no-files-found: error

  try:
    needs: build
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        node: ['20', '24']
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15, macos-15-intel, windows-2025, windows-11-arm]
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: ${{ matrix.node }}
      - uses: actions/download-artifact@v7
        with:
          name: package
      - run: npm ci --ignore-scripts
      - run: node scripts/platforms.mjs --tarball=varve.tgz here

  # Alpine Linux has musl. RHEL 8 has glibc 2.28, the oldest supported version.
  try-in-container:
    needs: build
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        image: ['node:24-alpine', 'registry.access.redhat.com/ubi8/nodejs-20']
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: '24'
      - uses: actions/download-artifact@v7
        with:
          name: package
      - run: npm ci --ignore-scripts
      - run: >
          docker run --rm --user root --volume "$PWD":/varve --workdir /varve ${{ matrix.image }}
          node scripts/platforms.mjs --tarball=varve.tgz here
