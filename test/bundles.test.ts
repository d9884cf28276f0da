// What a process loads of dist/bundles/ and of Node.js, and when.
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire, SourceMap, type SourceMapping } from 'node:module'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { open } from '../lib/index.ts'
import { scratch } from './support/directory.ts'
import { copyLibrary, freshCopy } from './support/fresh-copy.ts'
import { root, runNode } from './support/varve.ts'

const require = createRequire(import.meta.url)

/** Runs the body of an async function in a new process. Returns the files and the built-in modules that it adds. */
async function loadedBy(body: string): Promise<{ files: string[]; builtIns: string[] }> {
  // A bundle with a code cache is not in `require.cache`.
  const program = `process.env.NODE_DISABLE_COMPILE_CACHE = '1'
    const before = new Set(process.moduleLoadList)
    ;(async () => { ${body} })().then(() => {
      const added = process.moduleLoadList.filter((name) => !before.has(name))
      const builtIns = added.flatMap((name) => /^NativeModule (.*)/.exec(name)?.[1] ?? [])
      const files = Object.keys(require.cache).map((path) => require('node:path').basename(path))
      console.log(JSON.stringify({ files: files.filter((name) => !name.endsWith('.node')).sort(), builtIns }))
    })`
  const path = join(scratch(), 'program.cjs')
  writeFileSync(path, program)
  const { stdout, stderr } = await runNode([path])
  expect(stderr).toBe('')
  const { files, builtIns } = JSON.parse(stdout)
  return { files: files.filter((name: string) => name !== 'program.cjs'), builtIns }
}

const requiring = (path: string): string => `require(${JSON.stringify(join(root, 'dist', path))})`
const heavy = /^(crypto|net|tls|http|zlib|v8|child_process|perf_hooks|worker_threads)$|^internal\/crypto\//

test('open, put, get and close load no other features, and no heavy module of Node.js', async () => {
  const path = scratch()
  const db = await open(path)
  await db.space('users').index('by value', (value) => value).ready
  await db.close()
  const { files, builtIns } = await loadedBy(`
    const db = await ${requiring('lib/index.cjs')}.open(${JSON.stringify(path)}, { valueEncoding: 'json' })
    await db.put('a', { n: 1 })
    await db.get('a')
    await db.close()`)
  // The two files named index.cjs are the entry point and native/index.cjs.
  expect(files).toEqual(['base.cjs', 'code-cache.cjs', 'database.cjs', 'index.cjs', 'index.cjs', 'loader.cjs'])
  // On Windows, random bytes come from `crypto`.
  if (process.platform !== 'win32') expect(builtIns.filter((name) => heavy.test(name))).toEqual([])
})

test('a backup to a directory does not load the S3 client', async () => {
  const { files } = await loadedBy(`
    const db = await ${requiring('lib/index.cjs')}.open(${JSON.stringify(scratch())})
    await db.backup(${JSON.stringify(scratch())}, { encryptionKey: new Uint8Array(32) })
    await db.close()`)
  expect(files.filter((name) => /^(buckets|s3|aws4fetch)\./.test(name))).toEqual(['buckets.cjs'])
})

test('the client and the help of all commands load neither the engine nor the server', async () => {
  const { files } = await loadedBy(`
    await ${requiring('server/client/index.cjs')}.Client.connect({ socket: ${JSON.stringify(join(scratch(), 'none'))} }).catch(() => {})
    await ${requiring('bundles/loader.cjs')}.load('cli', 'server/cli/program.ts').createProgram()`)
  expect(files).toEqual(expect.arrayContaining(['client.cjs', 'cli-commands.cjs']))
  expect(files.filter((name) => /^(database|server|cluster)\.cjs$/.test(name))).toEqual([])
})

test('the shell and the import into a server do not load the engine, which needs the addon', async () => {
  const { files } = await loadedBy(`const { load } = ${requiring('bundles/loader.cjs')}
    load('cli-shell', 'server/cli/shell/session.ts')
    load('cli-redis', 'server/migration/import/redis/open-file.ts')`)
  expect(files).not.toContain('database.cjs')
})

test('a server has loaded all features of the library before it starts', async () => {
  const { files } = await loadedBy(requiring('server/start/index.cjs'))
  const features = ['collections', 'copies', 'feeds', 'indexes', 'lua', 'rdb', 'server', 'sharing', 'transactions']
  expect(files).toEqual(expect.arrayContaining(features.map((name) => `${name}.cjs`)))
})

test('a bundler can leave out the optional packages, because they are required in try blocks', () => {
  const peers = Object.keys(require('../package.json').peerDependencies)
  const folder = join(root, 'dist/bundles')
  const requiring = readdirSync(folder)
    .filter((name) => name.endsWith('.cjs'))
    .flatMap((name) => readFileSync(join(folder, name), 'latin1').split('\n'))
    .filter((line) => peers.some((peer) => line.includes(`require("${peer}")`)))
  expect(requiring).toEqual([expect.stringMatching(/try \{ abstract_level = require/)])
})

test('all bundles load, and have the modules that others ask them for', () => {
  const { load } = require('../dist/bundles/loader.cjs')
  const folder = join(root, 'dist', 'bundles')
  const texts = readdirSync(folder)
    .filter((name) => name.endsWith('.cjs'))
    .map((name) => readFileSync(join(folder, name), 'utf8'))
  const calls = texts.flatMap((text) => [...text.matchAll(/\$load\('([^']+)', '([^']+)'\)/g)])
  expect(calls.length).toBeGreaterThan(100)
  for (const [, bundle, source] of calls) expect(load(bundle, source), source).toBeTypeOf('object')
})

test('the source maps lead from each call of a private method to its line', () => {
  const folder = join(root, 'dist/bundles')
  const wrong: string[] = []
  let count = 0
  for (const name of readdirSync(folder).filter((each) => each.endsWith('.map'))) {
    const map = new SourceMap(JSON.parse(readFileSync(join(folder, name), 'utf8')))
    const linesOf = (path: string): string[] => readFileSync(join(folder, path), 'utf8').split('\n')
    const sources = new Map(map.payload.sources.filter((path) => path !== null).map((path) => [path, linesOf(path)]))
    for (const [number, line] of linesOf(name.replace(/\.map$/, '')).entries()) {
      for (const { 0: word, index } of line.matchAll(/(?<=\.)#\w+(?=\()/g)) {
        const { originalSource, originalLine } = map.findEntry(number, index) as SourceMapping
        if (!sources.get(originalSource)?.[originalLine]?.includes(word)) wrong.push(`${name}: ${line}`)
        count++
      }
    }
  }
  expect(wrong).toEqual([])
  expect(count).toBeGreaterThan(1000)
})

test('import and require give the same instance', async () => {
  await loadedBy(`
    const imported = await import(require('node:url').pathToFileURL(${JSON.stringify(join(root, 'dist/lib/index.js'))}))
    require('node:assert').deepStrictEqual({ ...imported }, { ...${requiring('lib/index.cjs')} })`)
})

test('a feature that loads after the cache of require was cleared belongs to the same copy', async () => {
  const before = freshCopy('lib/index')
  await using db = await before.open(scratch())
  freshCopy('lib/index')
  await db.hash('h').set('field', 'value')
  await using snapshot = db.snapshot()
  expect(await db.hash('h').get('field', { snapshot })).toBe('value')
})

function installedIn(directory: string): typeof import('../lib/index.ts') {
  copyLibrary(directory)
  writeFileSync(join(directory, 'native/index.cjs'), `module.exports = ${requiring('../native/index.cjs')}`)
  return require(join(directory, 'dist/lib/index.cjs'))
}

test('a shared process without its package reports that it cannot take over, and leaves the lock to a new one', async () => {
  const [directory, path] = [scratch(), scratch()]
  await using owner = await open(path, { shared: true })
  await using old = await installedIn(directory).open(path, { shared: true })
  const errors: string[] = []
  old.on('background-error', ({ error }) => errors.push(error.message))
  rmSync(join(directory, 'dist'), { recursive: true })
  await owner.close()
  await expect.poll(() => errors[0]).toContain('could not load its bundle')
  await using next = await open(path, { shared: true })
  await old.put('a', '1')
  expect(await next.get('a')).toBe('1')
})

test('a feature of a package that was replaced is refused, and what has been loaded keeps working', async () => {
  const directory = scratch()
  await using db = await installedIn(directory).open(scratch())
  const file = join(directory, 'dist/bundles/typed.cjs')
  writeFileSync(file, readFileSync(file, 'utf8').replace(/hash = '\w+'/, "hash = 'other'"))
  expect(() => db.hash('h')).toThrow(/were replaced while this process was running\. Restart it\./)
  rmSync(join(directory, 'dist'), { recursive: true })
  await db.put('a', '1')
  expect(await db.get('a')).toBe('1')
  await expect(db.transaction(() => {})).rejects.toThrow(/could not load its bundle 'transactions'/)
})
