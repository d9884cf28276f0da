#!/usr/bin/env bash
# scripts/deploy.sh: deploys three nodes on EC2. Without arguments it lists its commands. See docs/deploy/ec2.md.
if ! command -v node >/dev/null; then
  echo "deploy.sh needs Node.js. docs/start/install.md names the version." >&2
  exit 1
fi
exec node "$(dirname "${BASH_SOURCE[0]}")/deploy.mjs" "$@"
