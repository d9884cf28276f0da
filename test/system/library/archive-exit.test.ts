// A program that ends by itself, without `close`, uploads its last writes.
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { type ArchiveWorld, archiveWorld } from '../../lib/support/archives.ts'
import { scratch } from '../../support/directory.ts'

const library = new URL('../../../dist/lib/index.js', import.meta.url).href

/** Runs the code with an open `db`, and resolves to its stderr. */
async function job(
  world: ArchiveWorld,
  code: string,
  { closeTimeoutMs = 60_000, shared = false, inWorker = false } = {}
) {
  const file = join(scratch(), 'job.mjs')
  const options = { shared, archive: { ...world.options().archive, closeTimeoutMs } }
  const source = `import { open } from '${library}'
    const db = await open(${JSON.stringify(scratch())}, ${JSON.stringify(options)})
    ${code}`
  writeFileSync(file, source)
  const args = inWorker ? ['-e', `new (require('node:worker_threads').Worker)(${JSON.stringify(file)})`] : [file]
  return (await promisify(execFile)(process.execPath, args)).stderr
}

test.each([{}, { shared: true }, { inWorker: true }])('the archive has all writes: %j', async (options) => {
  const world = await archiveWorld()
  const stderr = await job(world, `await db.put('a', 'a'); await db.flushArchive(); void db.put('b', 'b')`, options)
  expect([stderr, await world.keysAt()]).toEqual(['', [...'ab']])
})

test('a listener of beforeExit that writes each time is uploaded, and causes no endless loop', async () => {
  const world = await archiveWorld()
  const stderr = await job(world, `await db.flushArchive(); process.on('beforeExit', () => db.put('a', 'a'))`)
  expect(stderr.match(/before its archive had all writes.*listener of beforeExit/g)).toHaveLength(1)
  expect(await world.keysAt()).toEqual(['a'])
})

test.each(['hang', 'down'] as const)('a bucket that fails is tried once, and reported: %s', async (fault) => {
  const world = await archiveWorld()
  world.s3.fault = () => fault
  const stderr = await job(world, `await db.put('a', 'a')`, { closeTimeoutMs: 200 })
  expect(stderr.match(/The program ended before its archive had all writes/g)).toHaveLength(1)
})

test('a program without writes does not wait for the bucket', async () => {
  const world = await archiveWorld()
  world.s3.fault = () => 'hang'
  expect(await job(world, `await db.get('a')`, { closeTimeoutMs: 86_400_000 })).toBe('')
})
