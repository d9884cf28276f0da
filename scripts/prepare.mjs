// Runs as npm's `prepare` and `prepack` scripts. Builds the files that the package needs, but git does not contain, so
// that `npm pack` and `npm install <git URL>` work: dist/, and the addon for this platform in prebuilds/, unless `npm
// run prebuilds` has already built one for releases.
import './support/node-version.mjs'
import { copyFileSync, existsSync, mkdirSync, rmSync } from 'node:fs'
import { dirname } from 'node:path'
import { helpIfAsked } from './support/help.mjs'
import { isReleaseBuild, noticesPathOf, prebuildPath } from './support/prebuild.mjs'
import { inRoot, run } from './support/project.mjs'

helpIfAsked(import.meta.url)

// The declarations of the adapters need the types of other packages than the build tools, which `npm start` installs.
const hasPackages = ['typescript-native', 'abstract-level'].every((name) => existsSync(inRoot('node_modules', name)))

if (!hasPackages && /\bdev\b/.test(process.env.npm_config_omit ?? '')) {
  console.log('varve: development packages are omitted, so nothing is built. "npm run build" installs them and builds.')
  process.exit(0)
}

// npm has usually installed the packages already, but not if another project links this directory.
const isReleased = isReleaseBuild(prebuildPath())
const steps = [...(hasPackages ? [] : ['packages']), 'vendor', ...(isReleased ? [] : ['addon']), 'modules', 'types']
const status = run(process.execPath, [inRoot('scripts', 'setup.mjs'), ...steps])
if (status !== 0) process.exit(status)
if (isReleased) process.exit(0)

const prebuild = inRoot(prebuildPath())
mkdirSync(dirname(prebuild), { recursive: true })
for (const path of [prebuild, noticesPathOf(prebuild)]) rmSync(path, { force: true })
copyFileSync(inRoot('build', 'Release', 'varve.node'), prebuild)
