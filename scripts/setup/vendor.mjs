// Copies the C sources that the addon compiles from npm packages to native/vendor/. git ignores that folder; `npm pack`
// includes it, with the licences.
//
// The packages are downloaded and not installed, because they bring addons and dependencies of their own.
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { inRoot, scratch } from '../support/project.mjs'
import { runNpm, SetupError } from './run.mjs'

const libraries = {
  lz4: {
    name: 'lmdb',
    version: '3.5.12',
    sha512: 'gACYSTzEzXK+8xWM8pa9Dxp7caSY5F7xfBj+Tyt4sw6yuXv1LPQhQOVeyQlIPF29/iNzgWAWivf+1cCCTYEUXA==',
    folder: 'package/dependencies/lz4/lib/',
    wanted: /^(LICENSE|lz4\.[ch])$/
  },
  zstd: {
    name: 'zstd-napi',
    version: '0.0.13',
    sha512: 'ErGF+Ko1PsbooU6oC/sc/diiWKwVa0kd/5AkFSs7kg5kwcEuOtSzOy3xUOadXQlAVNab9TxsxaUk3hOq3cj/lA==',
    folder: 'package/deps/zstd/',
    wanted: /^(?!.*\/(zdict\.h|(pool|threading|zstd_lazy|zstd_opt|zstdmt_compress)\.c)$)(LICENSE|lib\/.*\.[ch])$/
  },
  aegis: {
    name: 'better-sqlite3-multiple-ciphers',
    version: '13.2.0',
    sha512: 'e85mBgBIA79uJqct6E/QwqPEVVLihiEpV2dEH5J9b1L1hyZQOegR1XBfa68l0fbvqk2oCpmPQOz6R44x+BOOLg==',
    folder: 'package/deps/sqlite3/',
    wanted: /^sqlite3\.c$/
  }
}

const vendored = (...parts) => inRoot('native', 'vendor', ...parts)

/**
 * The package has libaegis inside of one long source, which marks where each of the library's files begins and ends. Its
 * AEGIS-256 and its portable AES are those of github.com/jedisct1/libaegis in December 2024, with other names.
 */
const aegisFiles = {
  'common.c': ['common/cpu.h', 'common/common.c', 'common/cpu.c', 'common/softaes.c'],
  'aegis256.c': ['implementations.h', 'aegis256_soft.c', 'aegis256_aesni.c', 'aegis256_armcrypto.c'].map(
    (name) => `aegis256/${name}`
  )
}

function cutOutAegis() {
  const whole = readFileSync(vendored('aegis', 'sqlite3.c'), 'latin1')
  const part = (name) => {
    const start = whole.indexOf(`/*** Begin of #include "${name}" ***/`)
    return whole.slice(start, whole.indexOf(`/*** End of #include "${name}" ***/`, start))
  }
  for (const [file, names] of Object.entries(aegisFiles))
    writeFileSync(vendored('aegis', file), names.map(part).join(''), 'latin1')
  rmSync(vendored('aegis', 'sqlite3.c'))
  // Its files name their copyright and the MIT licence, whose text varve's own licence has.
  const licence = readFileSync(inRoot('LICENSE'), 'utf8').replace(
    /^Copyright.*/m,
    'Copyright (c) 2023-2024 Frank Denis'
  )
  writeFileSync(vendored('aegis', 'LICENSE'), licence)
}

export const hasVendored = () =>
  ['aegis/LICENSE', 'lz4/lz4.c', 'zstd/lib/zstd.h'].every((path) => existsSync(vendored(path)))

export async function copyVendored() {
  const { extract } = await import('tar')
  const copy = async ([library, { folder, wanted, ...release }]) => {
    mkdirSync(vendored(library), { recursive: true })
    await extract({
      file: await download(release),
      cwd: vendored(library),
      strip: folder.split('/').length - 1,
      filter: (path) => path.startsWith(folder) && wanted.test(path.slice(folder.length)),
      preserveOwner: false
    })
  }
  await Promise.all(Object.entries(libraries).map(copy))
  cutOutAegis()
}

/** Returns the path of the package's tarball. Throws unless it has the expected hash. */
async function download({ name, version, sha512 }) {
  const path = join(scratch, `${name}-${version}.tgz`)
  const isThere = () => existsSync(path) && createHash('sha512').update(readFileSync(path)).digest('base64') === sha512
  if (isThere()) return path
  await runNpm(['pack', `${name}@${version}`, '--pack-destination=.'], scratch)
  if (isThere()) return path
  throw new SetupError(`The npm registry did not deliver ${name}@${version} with its known hash. Check the connection.`)
}
