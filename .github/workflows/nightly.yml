# `npm run test:long` with a new seed, in one job for each of its parts.
name: nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  parts:
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version-file: .nvmrc
          check-latest: true
      - id: list
        run: echo "names=$(node scripts/long.mjs --list --json)" >>"$GITHUB_OUTPUT"

  long:
    needs: parts
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.names) }}
    # Privileged for mounts, strace and the sanitizers.
    container:
      # The Wine of Debian 12 cannot run Node.js 26.
      image: node:26-${{ matrix.part == 'platforms' && 'trixie' || 'bookworm' }}
      options: --privileged
    steps:
      - uses: actions/checkout@v7
        with:
          # The tests build the last release from its commit.
          fetch-depth: 0
      # installs.mjs clones the repository.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: >
          apt-get update -qq && sed 's/#.*//' scripts/debian-packages.txt | xargs apt-get install -y -qq --no-install-recommends
          qemu-user-static libstdc++6-arm64-cross libatomic1-arm64-cross musl g++-mingw-w64-x86-64-posix wine64 valgrind
          systemd-container debootstrap
      # The checks install servers and other programs with micromamba.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - if: matrix.part == 'platforms'
        run: npm run build && npm run prebuilds
      - run: npm run test:long -- ${{ matrix.part }}
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: results-${{ matrix.part }}
          path: .setup/long
          include-hidden-files: true
