# `npm run test:long` in two jobs: random models, kills, power cuts, simulated clusters and mutants in their full length and
# with a new seed; and coverage, the package with every package manager, bundler and runtime, and on emulated platforms.
name: nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    container:
      image: node:20-bookworm
      options: --privileged
    steps:
      - uses: actions/checkout@v5
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: apt-get update -qq && sed 's/#.*//' scripts/debian-packages.txt | xargs apt-get install -y -qq --no-install-recommends
      - run: npm run test:long -- .test.ts
      - uses: actions/upload-artifact@v6
        if: ${{ !cancelled() }}
        with:
          name: results
          path: .setup/long
          include-hidden-files: true

  package:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    # Privileged for the sanitizers.
    container:
      image: node:20-bookworm
      options: --privileged
    steps:
      - uses: actions/checkout@v5
      # installs.mjs clones the repository.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: >
          apt-get update -qq && sed 's/#.*//' scripts/debian-packages.txt | xargs apt-get install -y -qq --no-install-recommends
          qemu-user-static libstdc++6-arm64-cross musl g++-mingw-w64-x86-64-posix wine64 valgrind
      # check-deploy.mjs installs its programs with micromamba.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: npm run build
      - run: npm run prebuilds
      - run: npm run test:long -- .mjs
