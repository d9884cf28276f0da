// Cross-compiles the addon of any platform into prebuilds/.
import { readFileSync, writeFileSync } from 'node:fs'
import { basename } from 'node:path'
import { compileByMingw } from './mingw.mjs'
import { hashOfSources, markReleaseBuild, noticesPathOf, prebuilds } from './prebuild.mjs'
import { inRoot } from './project.mjs'
import { compileByZig } from './zig.mjs'

/**
 * @param {string} path of the addon
 * @param {Record<string, string>} licences the licence file of each runtime in it
 */
function writeNotices(path, licences) {
  const head = `${basename(path)} contains parts of these runtimes. Their notices are those of the compiler that built it.\n`
  const parts = Object.entries(licences).map(([name, file]) => `\n===== ${name} =====\n\n${readFileSync(file, 'utf8')}`)
  writeFileSync(inRoot(noticesPathOf(path)), head + parts.join(''))
}

/** Builds one entry of `prebuilds`, given by its name. */
export async function buildPrebuild(name) {
  const startedMs = performance.now()
  const { triple, path } = prebuilds[name]
  // Taken before the compiler starts: if a source changes during the build, the result counts as outdated.
  const sources = hashOfSources()
  const licences = await (triple === undefined ? compileByMingw : compileByZig)(prebuilds[name])
  writeNotices(path, licences)
  markReleaseBuild(path, sources)
  console.log(`prebuilds: ${path} in ${Math.round((performance.now() - startedMs) / 1000)} s`)
}
