// Conflicts of the archive in a sharded cluster of real processes.
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { archiveKeys, encryptionKey } from '../../server/support/archive.ts'
import { callOnce } from '../../server/support/decoding-client.ts'
import { startMockS3 } from '../../support/buckets/mock-s3.ts'
import { scratch } from '../../support/directory.ts'
import { skipUnless } from '../../support/skip.ts'
import { patiently } from '../operations/support/prometheus.ts'
import { needsEtcd, ShardProcesses } from './support/shards.ts'

test.runIf(skipUnless(...needsEtcd))('a conflict stops only its shard, and one command ends it', async () => {
  await using s3 = await startMockS3()
  const yaml = `archive: ${JSON.stringify({ ...archiveKeys(s3), restore_if_missing: false })}\n`
  await using shards = await ShardProcesses.start({ groups: { a: 1, b: 1 }, optionsOf: () => ({ yaml }) })
  const keyIn = { a: '{b}', b: '{a}' }
  type Name = keyof typeof keyIn
  const set = (name: Name) => callOnce(shards.node(name), 'SET', keyIn[name], '1').catch(String)
  const archiveOf = async (name: Name) =>
    JSON.parse(await callOnce(shards.node(name), 'VARVE.BACKUP', 'STATUS')).archive
  const uploaded = (name: Name, url: RegExp) =>
    expect.poll(() => archiveOf(name), patiently).toMatchObject({ url: expect.stringMatching(url), state: 'ok' })
  const varveAt = (name: Name, ...words: string[]) =>
    run([...words, '--host', '127.0.0.1', '--port', String(shards.node(name).port)])
  await expect.poll(() => set('a'), patiently).toBe('OK')
  await uploaded('a', /orders$/)
  await shards.join()
  await shards.run(['rebalance'])
  await Promise.all([uploaded('a', /shards-/), uploaded('b', /shards-/)])

  const archive = { url: (await archiveOf('b')).url, ...s3.options, encryptionKey, restoreIfMissing: true }
  await using next = await open(scratch(), { archive, events: { 'archive-error': () => {} } })
  await next.flushArchive()
  await expect.poll(() => set('b'), patiently).toMatch(/MISCONF.*has taken over/)
  expect(await set('a')).toBe('OK')
  expect(await varveAt('a', 'backup', '--take-over-archive')).toMatchObject({ code: 0 })
  expect([await set('b'), (await archiveOf('a')).series, (await archiveOf('b')).series]).toEqual(['OK', 1, 3])
  await expect(next.flushArchive()).rejects.toThrow('has taken over')

  // The last shard returns to the URL itself, where the first one has left its archive.
  await shards.run(['remove', 'a'])
  expect((await varveAt('b', 'shards', 'remove', 'b', '--dry-run')).stdout).toContain('--take-over-archive')
  expect((await varveAt('b', 'shards', 'remove', 'b')).stdout).toContain('--take-over-archive')
  await expect.poll(() => set('b'), patiently).toMatch(/MISCONF.*owns the archive/)
  expect(await varveAt('b', 'backup', '--take-over-archive')).toMatchObject({ code: 0 })
  expect(await set('b')).toBe('OK')
  await uploaded('b', /orders$/)
})
