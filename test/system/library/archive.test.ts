// Archives on a real S3 server, and processes that are killed.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { pathToFileURL } from 'node:url'
import { beforeAll, describe, expect, test } from 'vitest'
import { archiveSpans, open, restore, verify } from '../../../lib/index.ts'
import { checkMoments } from '../../lib/support/archive-moments.ts'
import { patient } from '../../lib/support/archives.ts'
import { seaweed, startSeaweed } from '../../support/buckets/seaweed.ts'
import type { S3Server } from '../../support/buckets/servers.ts'
import { campaign, seedOf } from '../../support/campaign.ts'
import { scratch } from '../../support/directory.ts'
import { root, runNode, tracked } from '../../support/varve.ts'

const programOf = (path: string, options: object, text: string): string[] => [
  '--input-type=module',
  '-e',
  `import { open } from 'varve'\nconst [path, options] = ${JSON.stringify([path, options])}\n${text}`
]

/** Prints each count that the statistics show as uploaded. */
const counter = `
  const db = await open(path, options)
  const pending = []
  for (let count = Number((await db.get('first')) ?? 0) + 1; ; count++) {
    await db.batch(['first', 'second'].map((key) => ({ type: 'put', key, value: String(count) })), { sync: true })
    const { log, archive } = db.stats()
    pending.push([log.lastSequence, count])
    while (pending[0]?.[0] <= archive.sequence) console.log(pending.shift()[1])
  }`

describe.runIf(seaweed.isThere())('SeaweedFS', () => {
  let s3: S3Server
  beforeAll(async () => {
    s3 = await startSeaweed()
    return s3.close
  })

  test('random moments match the recorded states', { tags: 'long' }, async () => {
    const name = 'moments on SeaweedFS'
    const { steps, restores } = campaign(name, {
      short: { steps: 200, restores: 20 },
      long: { steps: 2000, restores: 100 }
    })
    const options = { ...s3.options, encryptionKey: 'ab'.repeat(32) }
    await checkMoments(`${s3.url}/moments`, options, seedOf(name), steps, restores)
  })

  test('all uploaded writes survive kills, with and without the directory', async () => {
    const [path, url] = [join(scratch(), 'data'), `${s3.url}/kills`]
    const archive = { url, ...s3.options, intervalMs: 10, restoreIfMissing: true }
    let restored = 0
    for (let kill = campaign('kills of an archived writer', { short: 4, long: 50 }); kill > 0; kill--) {
      const args = programOf(path, { archive, memtableBytes: 16 << 10 }, counter)
      const child = tracked(spawn(process.execPath, args, { cwd: root, stdio: ['ignore', 'pipe', 'inherit'] }))
      const ended = once(child, 'close')
      const counts: number[] = []
      for await (const line of createInterface(child.stdout))
        if (counts.push(Number(line)) === 100) child.kill('SIGKILL')
      await ended
      expect(counts[0]).toBeGreaterThan(restored)
      if (kill % 2 === 0) rmSync(path, { recursive: true })
      const copy = scratch()
      await restore(url, copy, s3.options)
      await using db = await open(copy)
      restored = Number(await db.get('first'))
      expect(restored).toBeGreaterThanOrEqual(counts.at(-1) as number)
      expect(await db.get('second')).toBe(String(restored))
    }
  })

  test('after a killed restore, four shared processes restore once', async () => {
    const archive = { url: `${s3.url}/shared`, ...s3.options, ...patient, restoreIfMissing: true }
    const first = await open(scratch(), { archive: { ...archive, baseIntervalMs: 1 } })
    await first.put('count', '10')
    await first.close()
    const path = scratch()
    const killed = `options.archive.onProgress = () => process.kill(process.pid, 'SIGKILL')\nawait open(path, options)`
    await runNode(programOf(path, { archive }, killed))
    expect(readdirSync(path)).toContain('RESTORE.tmp')
    await expect(open(path)).rejects.toThrow('is not complete')
    const adding = `const db = await open(path, options)\nawait db.increment('count')\nawait db.flushArchive()\nawait db.close()`
    const args = programOf(path, { archive, shared: true, ownerTimeoutMs: 600_000 }, adding)
    for (const { code, stderr } of await Promise.all([1, 2, 3, 4].map(() => runNode(args))))
      expect(code, stderr).toBe(0)
    expect((await archiveSpans(archive.url, s3.options)).map(({ series }) => series)).toEqual([1, 2])
    await using db = await open(scratch(), { archive })
    expect(await db.get('count')).toBe('14')
  })

  test('a process that does not close its database ends, and the next open uploads the rest', async () => {
    const [path, archive] = [scratch(), { url: `${s3.url}/unclosed`, ...s3.options, ...patient }]
    await (await open(path, { archive })).close()
    const text = `const db = await open(path, options)\nawait db.flushArchive()\nawait db.put('a', '1')`
    expect(await runNode(programOf(path, { archive }, text))).toMatchObject({ code: 0, stderr: '' })
    await (await open(path, { archive })).close()
    expect(await restore(archive.url, scratch(), s3.options)).toMatchObject({ sequence: 1 })
  })
})

test('a log of several memtables is restored, with a record that is longer than a log object', async () => {
  const [path, copy, archive] = [scratch(), scratch(), { url: pathToFileURL(scratch()).href, ...patient }]
  const valueAt = (i: number): Buffer => Buffer.alloc((i === 40 ? 20 : 1) << 20, i)
  await (await open(path, { archive, clock: () => 1 })).close()
  await using db = await open(path, { archive, valueEncoding: 'buffer', clock: () => 1 })
  for (let i = 0; i < 80; i++) await db.put(`k${i % 50}`, valueAt(i))
  await db.flushArchive()
  await restore(archive.url, copy)
  expect((await verify(copy)).ok).toBe(true)
  await using restored = await open(copy, { valueEncoding: 'buffer', readOnly: true })
  // A flush follows a whole log object, and the sizes of those vary. Each takes over 8 of the 99 MiB.
  expect(restored.stats().values.files).toBeGreaterThan(1)
  expect(restored.stats().values.files).toBeLessThanOrEqual(12)
  for (let i = 30; i < 80; i++) expect((await restored.get(`k${i % 50}`))?.equals(valueAt(i))).toBe(true)
})
