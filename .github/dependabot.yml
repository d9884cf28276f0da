version: 2
updates:
  # The base image has an exact tag, so it gets the security fixes of Node.js only through such an update.
  - package-ecosystem: docker
    directory: /
    schedule:
      interval: weekly
    ignore:
      - dependency-name: node
        update-types: ['version-update:semver-major']

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: weekly
    groups:
      actions:
        patterns: ['*']

  - package-ecosystem: npm
    directories: [/, /docs]
    schedule:
      interval: weekly
    groups:
      compatible:
        update-types: [minor, patch]
    # CONTRIBUTING.md says why TypeScript and vite keep their major versions. The types of Node.js follow `engines`.
    ignore:
      - dependency-name: vite
        update-types: ['version-update:semver-major']
      - dependency-name: typescript
        update-types: ['version-update:semver-major']
      - dependency-name: '@types/node'
        update-types: ['version-update:semver-major']
