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
    container: node:26-bookworm
    steps:
      - uses: actions/checkout@v7
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends g++-mingw-w64-x86-64-posix
      - run: npm run prebuilds
        env:
          # A release is built only with the compiler whose hash is pinned.
          VARVE_DOWNLOADS: makers
      # The npm page resolves the README's links against this address, and provenance requires it.
      - run: npm pkg set repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
      - run: npm pack && mv varve-*.tgz varve.tgz
      - uses: actions/upload-artifact@v7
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
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15, macos-15-intel, windows-2025, windows-11-arm]
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version-file: .nvmrc
          check-latest: true
      - uses: actions/download-artifact@v8
        with:
          name: package
      - run: node scripts/setup.mjs packages modules
      - run: node scripts/platforms.mjs --tarball=varve.tgz here

  # Alpine Linux has musl. AlmaLinux 8 has glibc 2.28, the oldest supported version, and gets the Node.js of the runner.
  try-in-container:
    needs: build
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        system:
          - { image: 'node:26-alpine', setup: 'true' }
          - { image: 'almalinux:8', setup: 'dnf install --assumeyes libatomic && PATH=/opt/node/bin:$PATH' }
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version-file: .nvmrc
          check-latest: true
      - uses: actions/download-artifact@v8
        with:
          name: package
      - run: node scripts/setup.mjs packages modules
      - run: >
          docker run --rm --volume "$PWD":/varve --volume "$(node -p 'path.join(process.execPath, "../..")')":/opt/node:ro
          --workdir /varve ${{ matrix.system.image }} sh -c "$COMMAND"
        env:
          COMMAND: ${{ matrix.system.setup }} && node scripts/platforms.mjs --tarball=varve.tgz here
