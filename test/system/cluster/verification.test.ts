// Tests the comparison of digests between nodes, and that nodes heal after a byte of one of their files has changed.
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { batchesOf, becomeMember, openMember } from '../../../lib/member/member.ts'
import type { MemberDigest, Verification } from '../../../server/base/topology/verification.ts'
import { faultOf } from '../../../server/cli/cluster/verify.ts'
import { digestOf } from '../../../server/cluster/member/verification/digest.ts'
import { Site } from '../../server/cluster/support/site.ts'
import { campaign, report, seedOf } from '../../support/campaign.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { noise } from '../../support/layouts.ts'

const verify = (site: Site): Promise<readonly MemberDigest[]> =>
  site.atLeader(async ({ view }) => {
    const verification = view.verification as Verification
    const run = await verification.start()
    for (; ; await sleep(10)) {
      const members = await verification.state(run)
      if (members.every(({ state }) => state !== 'running')) return members
    }
  })

/** Repeats the verification while members are connecting or healing. Digests must never differ. */
async function verifyAll(site: Site): Promise<readonly MemberDigest[]> {
  for (; ; await sleep(100)) {
    const members = await verify(site)
    expect(new Set(members.flatMap(({ digest }) => digest ?? [])).size).toBeLessThanOrEqual(1)
    if (members.length === 3 && faultOf(members) === undefined) return members
  }
}

test('all members have one digest at one index while writes go on, whatever their tables', async () => {
  const site = await Site.ofThree()
  const key = Buffer.from('elsewhere')
  await site.atLeader(({ store }) => store.write([{ type: 'put', database: 3, key, value: key, expiresAt: 2 ** 50 }]))
  await site.node(2).store.database.flush()
  let isOver = false
  const writing = (async () => {
    for (let i = 0; !isOver; i++) await site.put('first', String(i))
  })()
  const members = await verifyAll(site)
  isOver = true
  await writing
  expect(members.map(({ index, entries }) => [index, entries])).toEqual(Array(3).fill([members[0]?.index, 2]))
  await site.stop(3)
  expect(faultOf(await verify(site))).toMatchObject({ exitCode: 1, message: expect.stringContaining('3.') })
})

test('the digest changes with a key, a value, an expiry time and a system record', async () => {
  using directory = temporaryDirectory()
  await becomeMember(directory.path, { clusterId: 'lakes', memberId: 1, membership: {} })
  await using member = await openMember(directory.path)
  const states = [
    [1, 'ab', 'c', 0],
    [1, 'a', 'bc', 0],
    [1, 'a', 'bd', 0],
    [1, 'a', 'bd', 5],
    [1, 'a', 'bd', 6],
    [0, 'a', '1', 0],
    [0, 'a', '2', 0]
  ] as const
  const digests = new Set<string>()
  for (const [at, [space, key, value, expiresAt]] of states.entries()) {
    const body = batchesOf((batch) => {
      batch.del(1, 'ab')
      batch.put(space, key, value, expiresAt)
    }, 1)
    const entries = [{ ...body, index: at + 1, term: 1 }]
    member.log.append(entries)
    await member.apply(entries)
    using snapshot = member.database.snapshot()
    digests.add(await digestOf(member, snapshot, { entries: 0, check: () => {} }))
  }
  expect(digests.size).toBe(states.length)
})

test.each([
  ['aba', /majority on: 2\./],
  ['abc', /no majority agrees/]
])('the digests %s are reported with exit code 4', (digests, message) => {
  const members = [...digests].map(
    (digest, i): MemberDigest => ({ name: `${i + 1}`, state: 'done', entries: 1, digest })
  )
  expect(faultOf(members)).toMatchObject({ exitCode: 4, message: expect.stringMatching(message) })
})

type FileTest = (name: string, bytes: Buffer) => boolean

/** Only a value file has the property `values` (native/core/table/format.h). */
const hasValues = (bytes: Buffer): boolean => bytes.includes('\x06values')
const patterns = {
  'key table': (name, bytes) => name.endsWith('.sst') && !hasValues(bytes),
  'value file': (name, bytes) => name.endsWith('.sst') && hasValues(bytes),
  log: (name) => name.endsWith('.wal'),
  manifest: (name) => name.startsWith('MANIFEST'),
  snapshot: (name) => name.endsWith('.sst')
} satisfies Record<string, FileTest>
const kinds = [
  ['key table', 'running'],
  ['value file', 'running'],
  ['key table', 'stopped'],
  ['value file', 'stopped'],
  ['log', 'running'],
  ['log', 'stopped'],
  ['manifest', 'running'],
  ['manifest', 'stopped'],
  ['snapshot', 'running']
] as const
const trials = campaign('flipped bytes in a cluster', { short: 4, long: 100 })
const seed = seedOf('flipped bytes in a cluster')
const textOf = (i: number): string => noise(i, 20_000)
const keys = 15
let passed = 0

/** Flips a byte in the fullest file of a kind. Returns false if there is none with any content. */
function flip(directory: string, isOfKind: FileTest, pick: number): boolean {
  const names = existsSync(directory)
    ? readdirSync(directory).filter((name) => /\.(sst|wal)$|^MANIFEST/.test(name))
    : []
  const files = names.flatMap((name) => {
    const path = join(directory, name)
    const bytes = readFileSync(path)
    return isOfKind(name, bytes) ? { path, bytes, used: bytes.findLastIndex((byte) => byte !== 0) } : []
  })
  const [file] = files.sort((a, b) => b.used - a.used)
  if (file === undefined || file.used <= 0) return false
  const at = pick % file.used
  file.bytes.writeUInt8(file.bytes.readUInt8(at) ^ 0xff, at)
  writeFileSync(file.path, file.bytes.subarray(0, at + 1), { flag: 'r+' })
  return true
}

/** Data from before the cluster are in no log, so every empty node needs a snapshot. */
async function writeAlone(directory: string): Promise<void> {
  await using database = await open(directory)
  await database.put('key 0', 'early')
}

/** Makes a node need a snapshot, of which a byte changes before its table is complete. */
async function flipInSnapshot(site: Site, n: number, pick: number): Promise<void> {
  await site.stop(n)
  site.wipe(n)
  await site.start(n)
  await site.until(() => flip(join(site.directory(n), 'incoming'), patterns.snapshot, pick))
}

for (let trial = 0; trial < trials; trial++) {
  const [file, state] = kinds[trial % kinds.length] as (typeof kinds)[number]
  const n = 1 + ((seed + trial) % 3)
  const pick = seed + 7_919 * trial
  test(`trial ${trial}: no answer is wrong after a byte has changed in the ${file} of a ${state} member`, async () => {
    const site = await Site.empty()
    if (file === 'snapshot') await writeAlone(site.directory(1))
    const options = file === 'snapshot' ? { snapshotBytesPerSecond: 512 << 10 } : { engine: { memtableBytes: 4 << 20 } }
    await Promise.all([1, 2, 3].map((each) => site.start(each, options)))
    for (let i = 0; i < keys; i++) {
      await site.put(`key ${i}`, textOf(i))
      await site.get(n, `key ${i}`)
      if (i === 5) await site.node(n).store.database.flush()
    }
    if (state === 'stopped') await site.stop(n)
    if (file === 'snapshot') await flipInSnapshot(site, n, pick)
    else expect(flip(site.directory(n), patterns[file], pick)).toBe(true)
    await site.put(`key ${keys}`, textOf(keys))
    // A member reads its log and its manifest when it starts.
    if (file === 'log' || file === 'manifest') await site.stop(n)
    if (!site.nodes.has(n)) await site.start(n)
    for (let i = 0; i <= keys; i++) expect((await site.get(n, `key ${i}`)) === textOf(i)).toBe(true)
    expect((await verifyAll(site)).map(({ entries }) => entries)).toEqual(Array(3).fill(keys + 1))
    if (file === 'key table' || file === 'value file') expect(site.node(n).view.repairs).toBe(1)
    report('flipped bytes in a cluster', { passed: ++passed, trials })
  })
}
