// Builds releases of varve from their commits, for the tests of upgrades, the benchmarks and the fixtures. Each is built once,
// into .cache/releases/ or the directory VARVE_CHECK_CACHE. The clone needs its whole history.
//
//   node scripts/releases.mjs               the last release
//   node scripts/releases.mjs 0.3.0 0.4.0   the named ones
import { helpIfAsked } from './support/help.mjs'
import { build, lastRelease, ReleaseError, releaseOf } from './support/releases.mjs'

helpIfAsked(import.meta.url)
try {
  const named = process.argv.slice(2).map(releaseOf)
  for (const release of named.length > 0 ? named : [lastRelease]) await build(release)
} catch (error) {
  console.error(error instanceof ReleaseError ? error.message : error)
  process.exit(1)
}
