// A process writes marks through the features of the library, and is killed during a load. With a key, no file has a mark.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { scratch, scratchInMemory } from '../../support/directory.ts'
import { copyLibrary } from '../../support/fresh-copy.ts'
import { filesBelow, findMarks } from '../../support/marks.ts'
import { root, runNode } from '../../support/varve.ts'

const marks = ['key', 'value', 'large', 'space', 'index', 'field', 'member', 'loaded'].map((word) => `marked-${word}`)

const program = `
  const fs = require('node:fs')
  const [library, form] = process.argv.slice(2)
  const { open, repair, restore } = require(library)
  const encryptionKey = form === 'plain' ? undefined : Buffer.alloc(32, 1)
  const url = (name) => require('node:url').pathToFileURL(name).href
  const options = { encryptionKey, compression: 'none', memtableBytes: 64 << 10 }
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
      await restore('backups', 'restored', { storageKey: encryptionKey })
      await restore('archive', 'moment', { storageKey: encryptionKey && [Buffer.alloc(32, 2), encryptionKey] })
      await write(await open('successor', { ...options, shared: true, archive: { ...archive, restoreIfMissing: true } }), 3)
    }
    fs.rmSync('data/CURRENT')
    fs.truncateSync('data/' + fs.readdirSync('data').find((name) => name.endsWith('.sst')), 300)
    await repair('data', { encryptionKey })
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

test('without a key, each mark is found, and each kind of file has one', async () => {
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
    /"checkpoint", source\.disk\.key/,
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
    const text = readFileSync(path, 'utf8')
    expect(find.test(text)).toBe(true)
    writeFileSync(path, text.replace(find, replacement))
    expect(await run('mutant', library)).toMatch(file)
  }
)
