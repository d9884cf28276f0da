// Builds releases of varve from their commits, for the tests of upgrades and for making fixtures. Each is built once, into
// .cache/releases/ or the directory VARVE_CHECK_CACHE. The clone needs its whole history.
//
//   node scripts/releases.mjs               the last release
//   node scripts/releases.mjs 0.3.0 0.4.0   the named ones
//   node scripts/releases.mjs --optimized   the builds for `npm run bench -- regressions` instead
import { helpIfAsked } from './support/help.mjs'
import { build, lastRelease, ReleaseError, releaseOf } from './support/releases.mjs'

helpIfAsked(import.meta.url)
const isOptimized = process.argv.includes('--optimized')
const words = process.argv.slice(2).filter((word) => word !== '--optimized')
try {
  const named = words.map(releaseOf)
  for (const release of named.length > 0 ? named : [lastRelease]) await build({ ...release, isOptimized })
} catch (error) {
  console.error(error instanceof ReleaseError ? error.message : error)
  process.exit(1)
}
