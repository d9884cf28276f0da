// A process writes marks through the features of the library, and is killed during a load. With a key, no file has a mark.
// Another process shares a database, and is paused while that is rewritten.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { open, rewrite } from '../../../lib/index.ts'
import { keyA } from '../../lib/support/encryption.ts'
import { scratch, scratchInMemory } from '../../support/directory.ts'
import { copyLibrary } from '../../support/fresh-copy.ts'
import { filesBelow, findMarks } from '../../support/marks.ts'
import { root, runNode, tracked } from '../../support/varve.ts'

const marks = ['key', 'value', 'large', 'space', 'index', 'field', 'member', 'loaded'].map((word) => `marked-${word}`)

const program = `
  const fs = require('node:fs')
  const [library, form] = process.argv.slice(2)
  const { open, repair, restore } = require(library)
  const encryptionKey = form === 'plain' ? undefined : Buffer.alloc(32, 1)
  const url = (name) => require('node:url').pathToFileURL(name).href
  const ifEncrypted = (options) => (encryptionKey ? options : {})
  const options = { ...ifEncrypted({ encryptionKey }), compression: 'none', memtableBytes: 64 << 10 }
  // The key of a mutant never fits its archive, so it would go on making bases.
  const archive = { url: url('archive'), closeTimeoutMs: form === 'mutant' ? 1 : 600000 }
  const write = async (db, round) => {
    const space = db.space('marked-space', { valueEncoding: 'json' })
    await space.index('marked-index', 'name').ready
    await space.put('marked-key' + round, { name: 'marked-value' })
    await db.put('marked-key', 'marked-large'.repeat(1000), { ttl: 1e9 })
    await db.hash('hash').set('marked-field', 'marked-value')
    await db.sortedSet('scores').add('marked-member', round)
    await db.transaction((tx) => tx.put('marked-key' + round, 'marked-value'))
  }
  function* entries(count) {
    for (let i = 0; i < count; i++) yield ['marked-loaded' + i, 'marked-value'.repeat(50)]
  }
  async function* untilKilled() {
    const hasRun = () => fs.readdirSync('loading').some((name) => name.startsWith('LOAD') && fs.statSync('loading/' + name).size > 0)
    while (!hasRun()) yield* entries(1000)
    console.log('killed')
    process.kill(process.pid, 'SIGKILL')
  }
  async function main() {
    const db = await open('data', { ...options, archive })
    await write(db, 1)
    await db.compact()
    await db.checkpoint('checkpoint')
    await db.backup('backups')
    await db.backupToArchive()
    await write(db, 2)
    await db.flushArchive()
    await db.close()
    if (form !== 'mutant') {
      await restore('backups', 'restored', ifEncrypted({ storageKey: encryptionKey }))
      await restore('archive', 'moment', ifEncrypted({ storageKey: [Buffer.alloc(32, 2), encryptionKey] }))
      await write(await open('successor', { ...options, shared: true, archive: { ...archive, restoreIfMissing: true } }), 3)
    }
    fs.rmSync('data/CURRENT')
    fs.truncateSync('data/' + fs.readdirSync('data').find((name) => name.endsWith('.sst')), 300)
    await repair('data', ifEncrypted({ encryptionKey }))
    const loading = await open('loading', options)
    await loading.load(entries(100))
    await loading.load(untilKilled())
  }
  main()`

/** Returns the files with marks. */
async function run(form: 'plain' | 'encrypted' | 'mutant', library = root): Promise<string> {
  const [cwd, script] = [scratchInMemory(), join(scratch(), 'program.cjs')]
  const temporary = join(cwd, 'tmp')
  mkdirSync(temporary)
  writeFileSync(script, program)
  const env = { TMPDIR: temporary, TMP: temporary, TEMP: temporary }
  const ended = await runNode([script, join(library, 'dist/lib/index.cjs'), form], { cwd, env })
  expect(ended).toMatchObject({ stdout: 'killed\n', stderr: '' })
  expect(filesBelow(cwd).join()).toMatch(/LOAD-\d+\.tmp/)
  return findMarks(cwd, marks).join('\n')
}

test('no file of an encrypted database has a mark', async () => {
  expect(await run('encrypted')).toBe('')
})

test('without a key, each mark is found, and each kind of file has one', { tags: 'long' }, async () => {
  const found = await run('plain')
  for (const mark of marks) expect(found).toContain(mark)
  const kinds = String.raw`data/\d+.sst data/MANIFEST data/lost/1/ successor/\d+.wal loading/LOAD checkpoint/MANIFEST
    backups/tables/ backups/backups/ archive/tables/ archive/backups/ archive/log/ restored/\d+.sst moment/\d+.sst`
  for (const kind of kinds.split(/\s+/)) expect(found).toMatch(new RegExp(`^${kind}`, 'm'))
})

test.for([
  ['catalogues', 'copies', /const outline = \{/, '$& plain: plain.toString(),', /^backups\/backups\//m],
  ['log objects', 'archive', /disk\?\.key \?/, 'false ?', /^archive\/log\//m],
  [
    'the manifest of a checkpoint',
    'copies',
    /"checkpoint", this\.#source\.disk\.key/,
    '"checkpoint"',
    /^checkpoint\/MANIFEST/m
  ]
] as const)(
  'the search finds a mutant that leaves out %s',
  { tags: 'long' },
  async ([, bundle, find, replacement, file]) => {
    const library = scratch()
    copyLibrary(library)
    writeFileSync(
      join(library, 'native/index.cjs'),
      `module.exports = require(${JSON.stringify(join(root, 'native/index.cjs'))})`
    )
    const path = join(library, 'dist/bundles', `${bundle}.cjs`)
    const code = readFileSync(path, 'utf8')
    expect(find.test(code)).toBe(true)
    writeFileSync(path, code.replace(find, replacement))
    expect(await run('mutant', library)).toMatch(file)
  }
)

const pausedProgram = `
  const fs = require('node:fs')
  const [library, path, encryptionKey] = process.argv.slice(1)
  async function main() {
    const db = await require(library).open(path, { ...(encryptionKey && { encryptionKey }), shared: true, ownerTimeoutMs: 600000 })
    fs.writeSync(2, 'paused')
    fs.readSync(0, Buffer.alloc(1))
    const ending = encryptionKey
      ? db.put('b', 'marked-value').then(() => db.get('b'))
      : new Promise((_, reject) => db.on('background-error', ({ error }) => reject(error)))
    const alive = setInterval(() => {}, 1000)
    await ending.catch(({ code, message }) => console.log(code, message))
    clearInterval(alive)
    await db.close()
  }
  main()`

test.for([
  ['is refused the directory if it lacks the key', undefined, 'is encrypted', ['a']],
  ['loses no write with the right key, but has to open it again to read', keyA, 'was rewritten', ['a', 'b']]
] as const)('a shared process that outlasts a rewrite %s', { tags: 'long' }, async ([, encryptionKey, words, keys]) => {
  const path = scratchInMemory()
  const owner = await open(path, { ...(encryptionKey && { encryptionKey }), shared: true })
  await owner.put('a', 'marked-value')
  const args = [join(root, 'dist/lib/index.cjs'), path, encryptionKey?.toString('hex') ?? []].flat()
  const child = tracked(spawn(process.execPath, ['-e', pausedProgram, ...args]))
  expect(String(await once(child.stderr, 'data'))).toBe('paused')
  await owner.close()
  await rewrite(path, { encryptionKey, newEncryptionKey: keyA })
  child.stdin.end('\n')
  expect(await text(child.stdout)).toMatch(new RegExp(`^VARVE_ENCRYPTION_KEY .* ${words}`))
  expect(findMarks(path, marks)).toEqual([])
  await using db = await open(path, { encryptionKey: keyA })
  expect(await db.keys().all()).toEqual(keys)
})
