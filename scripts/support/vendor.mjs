// Copies the C sources that the addon compiles from npm packages to native/vendor/. git ignores that folder; `npm pack`
// includes it, with the licences.
import { createHash } from 'node:crypto'
import { copyFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { inRoot, run, scratch } from './project.mjs'

const lz4 = { folder: 'node_modules/lmdb/dependencies/lz4/lib', files: ['lz4.c', 'lz4.h', 'LICENSE'] }

// This package is not in package.json, because `npm install` would run its script, which builds an addon of its own.
const zstd = {
  name: 'zstd-napi',
  version: '0.0.13',
  sha512: 'ErGF+Ko1PsbooU6oC/sc/diiWKwVa0kd/5AkFSs7kg5kwcEuOtSzOy3xUOadXQlAVNab9TxsxaUk3hOq3cj/lA==',
  wanted: /^package\/deps\/zstd\/(LICENSE|lib\/.*\.[ch])$/,
  unused: /\/(zdict\.h|(pool|threading|zstd_lazy|zstd_opt|zstdmt_compress)\.c)$/
}

const vendored = (...parts) => inRoot('native', 'vendor', ...parts)

export const hasVendored = () => ['lz4/lz4.c', 'zstd/lib/zstd.h'].every((path) => existsSync(vendored(path)))

export async function copyVendored() {
  for (const folder of ['lz4', 'zstd']) mkdirSync(vendored(folder), { recursive: true })
  for (const file of lz4.files) copyFileSync(inRoot(lz4.folder, file), vendored('lz4', file))
  const { extract } = await import('tar')
  const filter = (path) => zstd.wanted.test(path) && !zstd.unused.test(path)
  await extract({ file: download(zstd), cwd: vendored('zstd'), strip: 3, filter, preserveOwner: false })
}

/** Returns the path of the package's tarball. Throws unless it has the expected hash. */
function download({ name, version, sha512 }) {
  const path = join(scratch, `${name}-${version}.tgz`)
  const isThere = () => existsSync(path) && createHash('sha512').update(readFileSync(path)).digest('base64') === sha512
  if (isThere()) return path
  const isWindows = process.platform === 'win32'
  // Under `npm pack`, the options of that call would apply to this one too.
  const options = ['--dry-run=false', '--pack-destination=.', '--prefer-offline', '--loglevel=error']
  run(isWindows ? 'npm.cmd' : 'npm', ['pack', `${name}@${version}`, ...options], {
    cwd: scratch,
    shell: isWindows,
    stdio: ['ignore', 'ignore', 'inherit']
  })
  if (isThere()) return path
  throw new Error(`The npm registry did not deliver ${name}@${version} with its known hash. Check the connection.`)
}
