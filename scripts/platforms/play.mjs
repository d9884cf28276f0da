// Runs all scenarios of a directory: `play.mjs <directory>`. For each scenario, prints a digest of the files that the
// database wrote, which must be the same on every platform. scripts/platforms.mjs runs this file inside a project that
// has varve installed.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import native from './node_modules/varve/native/index.cjs'
import { play } from './scenario/text.ts'
import { World } from './scenario/world.ts'

// The lock file contains the process id, which would make the digests differ.
Object.defineProperty(process, 'pid', { value: 1 })

const folder = process.argv[2]
for (const name of readdirSync(folder).sort()) {
  const world = new World()
  const { differences } = await play(readFileSync(join(folder, name), 'utf8'), world)
  if (differences.length > 0) {
    console.error(name, JSON.stringify(differences, undefined, 2))
    process.exitCode = 1
  }
  console.log(name, native.memoryDigest(world.fs))
  await world[Symbol.asyncDispose]()
}
