#!/usr/bin/env bash
# scripts/test.sh [file …]: builds what is missing or outdated, and runs all tests, or only those in the named files.
# It takes the options of `npm test`, which --help lists.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
node scripts/setup.mjs
# The tests of the native core exit with 77 if CMake or GoogleTest is missing.
(($# > 0)) || node scripts/native-tests.mjs || (($? == 77))
(($# > 0)) || node scripts/test.mjs --tier=unit
exec node scripts/test.mjs "$@"
