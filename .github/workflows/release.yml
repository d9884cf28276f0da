# A tag v<version> publishes that version: the same tarball that the tests of this run used.
# There is no token: npm trusts this file and the environment "npm" (CONTRIBUTING.md, "Releases").
name: release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  release-check:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # Privileged for mounts, strace and a Docker engine of its own, whose published ports are those of the job.
    container:
      image: node:26-bookworm
      options: --privileged --volume /var/lib/docker
    steps:
      - uses: actions/checkout@v7
        with:
          # The check builds the last release from its commit.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: >
          apt-get update -qq && sed 's/#.*//' scripts/debian-packages.txt | xargs apt-get install -y -qq --no-install-recommends
          docker.io docker-compose valgrind
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: npm run test:long -- --release
        run: |
          export DOCKER_HOST=unix:///run/release-check.sock
          dockerd --host "$DOCKER_HOST" >/var/log/dockerd.log 2>&1 &
          npm run test:long -- --release
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: release-check
          path: .setup/long/release
          include-hidden-files: true

  publish:
    needs: [ci, release-check]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: npm
    permissions:
      contents: read
      # npm accepts the identity of this run as the login, and signs the provenance with it.
      id-token: write
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version-file: .nvmrc
          check-latest: true
          registry-url: https://registry.npmjs.org
          package-manager-cache: false
      - uses: actions/download-artifact@v8
        with:
          name: package
      - name: The tag names the version
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      # npm refuses a prerelease without a tag of its own.
      - run: npm publish ./varve.tgz --access public --tag ${{ contains(github.ref_name, '-') && 'next' || 'latest' }}
