// The stored form of log objects: a fixed example, and random damage with and without matching checksums.
import { expect, test } from 'vitest'
import native from '#native'
import { Chain } from '../../../../lib/backup/archive/log/chain.ts'
import { decodeLogObject } from '../../../../lib/backup/archive/log/log-object.ts'
import { unpack } from '../../../../lib/backup/archive/log/unpack.ts'
import { emptyVersion } from '../../../../lib/engine/tree/version.ts'
import { VarveError } from '../../../../lib/index.ts'
import { bucketAt } from '../../../support/buckets/contract.ts'
import { campaign, seedOf } from '../../../support/campaign.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import { archiveWorld } from '../../support/archives.ts'
import { lineOf } from '../../support/databases.ts'

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex')
const crcOf = (bytes: Buffer): number => native.crc32c(bytes) >>> 0
const one = '01 00 00 00 00 00 00 00'
/** The batch {put "a" = "1", tombstone "b"} in space 1, with term, index, first sequence and time 1. */
const batch = '0a 00 00 00 02 00 00 00 01 02 01 61 01 31 03 02 01 62'
const plain = hex(`3a 00 00 00 00 12 00 00 00 02 00 00 00 ${one.repeat(4)} ${batch}`)
const compressed = hex(`2d 00 00 00 01 3a 00 00 00 ff 01 12 00 00 00 02 00 00 00 ${one} 08 00 05 f0 03 ${batch}`)

const start = {
  ...{ format: 1, number: 1, previous: 0, kind: 'start', createdMs: 1, series: 1, database: 'q83vEjRWeJCrze8SNFZ4kA' },
  ...{ lineage: { line: '5f0c9a17', sessions: [['9c1f2a77', 0]] }, stretch: { number: 1, timeMs: 1, sequence: 0 } },
  ...{ basesFrom: 0, announced: 0, announcedMs: 0, logBytes: 0, allowsCollections: false, last: emptyVersion.flushed }
}
const headerOf = (body: Buffer) => ({
  ...start,
  ...{ number: 2, previous: crcOf(Buffer.from(JSON.stringify(start))), kind: 'records' },
  last: { index: 1, term: 1, sequence: 2, timeMs: 1 },
  records: { firstIndex: 1, bodyCrc: crcOf(body), contentsCrc: crcOf(plain.subarray(5)) }
})
const logObjectOf = (body: Buffer, json = JSON.stringify(headerOf(body))): Buffer =>
  Buffer.concat([Buffer.from(lineOf(json)), body])

test('log objects that follow the specification are restored, and a later format is refused', async () => {
  const world = await archiveWorld()
  const { objects } = world.s3
  objects.set('db/log/000000000001', { bytes: Buffer.from(lineOf(JSON.stringify(start))) })
  for (const body of [plain, compressed]) {
    objects.set('db/log/000000000002', { bytes: logObjectOf(body) })
    expect(await world.keysAt()).toEqual(['a'])
  }
  objects.set('db/log/000000000003', { bytes: Buffer.from(lineOf('{"format":5}')) })
  await expect(world.keysAt()).rejects.toMatchObject({ code: 'VARVE_UNSUPPORTED' })
})

test('each change of a log object is noticed, and matching checksums lead to no other error', async () => {
  const { below, oneOf } = drawsOf(randomOf(seedOf('damaged chunks')))
  const world = await archiveWorld()
  const chain = new Chain(bucketAt(world.url, world.bucket), new AbortController().signal)
  const [executor, fs] = [native.threadExecutor(1, 1), native.memoryFileSystem()]
  const engine = native.createEngine(executor, fs, 0)
  atEnd(() => [engine, fs, executor].forEach(native.release))
  const outcomeOf = async (bytes: Buffer): Promise<string> => {
    const memtable = native.createMemtable(engine, 1000)
    try {
      await unpack(chain, executor, decodeLogObject('object', 2, bytes), emptyVersion.flushed, {}, memtable)
      return 'accepted'
    } catch (error) {
      return error instanceof VarveError ? error.code : String(error)
    } finally {
      native.release(memtable)
    }
  }
  const changed = (bytes: Buffer): Buffer => {
    const at = below(bytes.length)
    if (below(4) === 0) return oneOf([bytes.subarray(0, at), Buffer.concat([bytes, bytes.subarray(at)])])
    return Buffer.from(bytes).fill(
      (bytes[at] ?? 0) ^ oneOf([1, 128, 255, 1 + below(255)]),
      at,
      Math.min(bytes.length, at + 1)
    )
  }
  const outcomes = new Set<string>()
  for (let left = campaign('damaged chunks', { short: 400, long: 100_000 }); left > 0; left--) {
    const body = oneOf([plain, compressed])
    expect(await outcomeOf(changed(logObjectOf(body)))).toBe('VARVE_CORRUPTION')
    outcomes.add(await outcomeOf(logObjectOf(changed(oneOf([body, changed(body)])))))
    const odd = (_: string, value: unknown) => (below(25) > 0 ? value : oneOf([null, -1, 2, 0.5, 2 ** 53, '', [], {}]))
    outcomes.add(await outcomeOf(logObjectOf(body, JSON.stringify(headerOf(body), odd))))
  }
  expect([...outcomes].sort()).toEqual(['VARVE_CORRUPTION', 'VARVE_UNSUPPORTED', 'accepted'])
})
