// Loads another copy of varve's JavaScript, which shares the addon with the others, as `jest.resetModules()` does.
import { cpSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { root } from './varve.ts'

const require = createRequire(import.meta.url)
const dist = join(root, 'dist')

interface Entries {
  'lib/index': typeof import('../../lib/index.ts')
  'server/client/index': typeof import('../../server/client/index.ts')
  'server/start/index': typeof import('../../server/start/index.ts')
}

export function freshCopy<Entry extends keyof Entries>(entry: Entry): Entries[Entry] {
  for (const path of Object.keys(require.cache)) if (path.startsWith(dist)) delete require.cache[path]
  return require(join(dist, `${entry}.cjs`))
}

/** Copies the library into a directory, without an addon, other packages and cached bytecode. */
export function copyLibrary(directory: string): void {
  for (const name of ['package.json', 'native/index.cjs', 'dist/bundles', 'dist/lib/index.js', 'dist/lib/index.cjs'])
    cpSync(join(root, name), join(directory, name), { recursive: true, filter: (path) => !path.endsWith('.bytecode') })
}
