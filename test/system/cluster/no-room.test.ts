// Tests members with real sockets and directories whose snapshot does not fit beside their old tables. The size of a
// disk is simulated.
import { randomBytes, randomUUID } from 'node:crypto'
import fs, { existsSync, linkSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { open } from '../../../lib/index.ts'
import type { Member } from '../../../lib/member/member.ts'
import { systemClock } from '../../../server/base/net/clock.ts'
import { AcknowledgementFile } from '../../../server/cluster/member/membership/acknowledgement-file.ts'
import { type Arrival, arrivalAt, setAside } from '../../../server/cluster/member/membership/arrival.ts'
import { deleteExpendable, reclaimableAt } from '../../../server/cluster/member/membership/former-files.ts'
import type { NodeOptions } from '../../../server/cluster/member/node.ts'
import { NodeMetadata } from '../../../server/cluster/member/node-metadata.ts'
import { recoverCluster } from '../../../server/cluster/member/recovery/recover.ts'
import { Site } from '../../server/cluster/support/site.ts'
import { scratch } from '../../support/directory.ts'

const dataBytes = 3 << 20
const values = Array.from({ length: 12 }, () => randomBytes(dataBytes / 12).toString('base64'))

function usedBytes(directory: string): number {
  const files = new Map<number, number>()
  for (const name of existsSync(directory) ? readdirSync(directory, { recursive: true }) : []) {
    const found = statSync(join(directory, String(name)), { throwIfNoEntry: false })
    if (found?.isFile()) files.set(found.ino, found.blocks * 512)
  }
  return [...files.values()].reduce((sum, bytes) => sum + bytes, 0)
}

const tablesIn = (directory: string): string[] => readdirSync(directory).filter((name) => name.endsWith('.sst'))

class SmallDisks {
  readonly site: Site
  readonly sizes = new Map<number, number>()
  readonly members = new Map<number, Member>()
  readonly formerIds = new Map<number, string>()
  readonly #options: Partial<NodeOptions>
  #keepsLog = true
  #keepsAll = false

  private constructor(site: Site, options: Partial<NodeOptions>) {
    this.site = site
    this.#options = options
  }

  /** The members from 4 on are added with a token. `keepsAll`: members 1 and 2 never shorten their logs. */
  static async of(
    count: number,
    as: 'voter' | 'replica' = 'voter',
    options = {},
    keepsAll = false
  ): Promise<SmallDisks> {
    const disks = new SmallDisks(await Site.empty(), options)
    disks.#keepsAll = keepsAll
    const { site } = disks
    await Promise.all([1, 2, 3].map((n) => disks.start(n)))
    for (let n = 4; n <= count; n++) await disks.start(n, await site.invite(n, as))
    await site.voters(...[...site.nodes.keys()].filter((n) => n <= 3 || as === 'voter'))
    for (const [i, value] of values.entries()) await site.put(`key ${i}`, value)
    for (const n of site.nodes.keys()) await site.get(n, 'key 0')
    disks.#keepsLog = false
    for (const member of disks.members.values()) member.keepFrom(1)
    // The flush of this write removes the old files of the log.
    await site.put('filler', '')
    for (const [n, member] of disks.members) {
      await site.get(n, 'filler')
      await member.flush()
      await member.database.compact()
    }
    return disks
  }

  start(n: number, options: Partial<NodeOptions> = {}) {
    const freeBytes = (): number => (this.sizes.get(n) ?? 2 ** 40) - usedBytes(this.site.directory(n))
    const onOpen = (member: Member): void => {
      const keepFrom = member.keepFrom.bind(member)
      member.spaceBytes = async () => freeBytes()
      member.emptyBytes = async () => freeBytes() + usedBytes(this.site.directory(n))
      member.keepFrom = (index) =>
        keepFrom(this.#keepsAll && n < 3 ? 1 : this.#keepsLog ? index : Number.POSITIVE_INFINITY)
      this.members.set(n, member)
    }
    const onSnapshot: NodeOptions['onSnapshot'] = (event) =>
      event.kind === 'failed' && this.site.said.push(`${n}: ${event.reason}`)
    return this.site.start(n, { ...this.#options, freeBytes, onOpen, onSnapshot, ...options })
  }

  /** These members miss more than the log keeps, and have a third of the data free. */
  async leaveBehind(...numbers: number[]): Promise<void> {
    const { site } = this
    for (const n of numbers) this.formerIds.set(n, site.node(n).view.ownId)
    const lastIndex = Math.max(...numbers.map((n) => site.node(n).view.lastIndex))
    await site.stop(...numbers)
    const others = [...site.nodes.keys()].map((n) => this.members.get(n) as Member)
    while (others.some(({ log }) => log.firstIndex <= lastIndex + 1)) {
      await site.put('filler', 'x'.repeat(40_000))
      for (const member of others) member.keepFrom(1)
      await Promise.all(others.map((member) => member.flush()))
    }
    this.#keepsLog = true
    await site.put('last', 'yes')
    for (const n of numbers) this.sizes.set(n, usedBytes(site.directory(n)) + dataBytes / 3)
  }

  /** The member has no room for the next write, which the others keep in their logs. */
  async fillUp(n: number): Promise<void> {
    const { site } = this
    this.#keepsLog = true
    for (const member of this.members.values()) member.keepFrom(1)
    this.formerIds.set(n, site.node(n).view.ownId)
    this.sizes.set(n, usedBytes(site.directory(n)) + dataBytes / 12)
    await site.until(() => !site.node(n).store.leadership.isLeader)
    await site.put('excess', randomBytes(dataBytes).toString('base64'))
    await site.until(() => this.shortageOf(n)?.state === 'too-small')
  }

  /** Deletes all values but the first `count`, and lets the other members give their space back. */
  async keepOnly(count: number, full: number): Promise<void> {
    const { site } = this
    const size = this.sizes.get(full) as number
    // No snapshot fits before it has its final size.
    this.sizes.set(full, 0)
    const keys = ['excess', ...values.map((_, i) => `key ${i}`).slice(count)]
    await site.atLeader(({ store }) => store.write(keys.map((key) => ({ type: 'del', key: Buffer.from(key) }))))
    await site.put('last', 'yes')
    for (const n of [...site.nodes.keys()].filter((one) => one !== full)) {
      await site.get(n, 'last')
      await this.members.get(n)?.flush()
      await this.members.get(n)?.database.compact()
    }
    this.sizes.set(full, size)
  }

  /** What another member knows. */
  shortageOf(n: number) {
    const { view } = this.site.node(1)
    return view.shortageOf(view.members.find(({ name }) => name === String(n))?.id ?? '')
  }

  async expectBack(n: number, id: 'same id' | 'new id', count = values.length): Promise<void> {
    const { site } = this
    await site.until(
      () => site.nodes.has(n) && this.members.get(n)?.database.getSync(Buffer.from('last')) !== undefined
    )
    expect(site.node(n).view.ownId === this.formerIds.get(n) ? 'same id' : 'new id').toBe(id)
    for (const [i, value] of values.entries())
      expect((await site.get(n, `key ${i}`)) === (i < count ? value : undefined)).toBe(true)
    await site.until(() => this.shortageOf(n) === undefined)
  }
}

test('a member deletes nothing while the data does not fit once, or hard links keep its tables', async () => {
  const disks = await SmallDisks.of(3)
  const { site } = disks
  await disks.leaveBehind(3)
  const [directory, checkpoint] = [site.directory(3), join(site.directory(3), 'checkpoint')]
  const tables = tablesIn(directory)
  mkdirSync(checkpoint)
  for (const name of tables) linkSync(join(directory, name), join(checkpoint, name))
  await disks.start(3)
  await site.until(() => disks.shortageOf(3) !== undefined)
  expect(disks.shortageOf(3)?.state).toBe('too-small')
  expect(disks.shortageOf(3)?.linkedBytes).toBeGreaterThanOrEqual(dataBytes)
  await site.says(/^3: .* [1-4] MiB are missing.*hard links/)

  disks.sizes.set(3, dataBytes / 2)
  rmSync(checkpoint, { recursive: true })
  await site.until(() => disks.shortageOf(3)?.linkedBytes === 0)
  expect(disks.shortageOf(3)?.state).toBe('too-small')
  expect(disks.shortageOf(3)?.missingBytes).toBeGreaterThan(dataBytes / 2)

  disks.sizes.delete(3)
  await disks.expectBack(3, 'same id')
})

test('an encrypted member returns under a new id despite a crash at each step, and keeps its tables until then', async () => {
  const disks = await SmallDisks.of(3, 'voter', {
    engine: { memtableBytes: 128 << 10, encryptionKey: randomBytes(32) }
  })
  const { site } = disks
  await disks.leaveBehind(3)
  const directory = site.directory(3)
  await new Promise((onFailure) => disks.start(3, { onFailure }))
  await site.stop(3)
  const tables = tablesIn(directory)

  const steps = new Set<string>()
  let hasCrashed = false
  const isAdmitted = (): boolean =>
    [1, 2].some((n) => site.node(n).view.members.every(({ id }) => id !== disks.formerIds.get(3)))
  const spies = (['rename', 'rm'] as const).map((name) => {
    const real = fs.promises[name] as (path: unknown, argument: unknown) => Promise<void>
    return vi.spyOn(fs.promises, name).mockImplementation(async (path: unknown, argument?: unknown) => {
      if (!String(path).startsWith(directory)) return real(path, argument)
      const isMetadata = name === 'rename' && String(path).endsWith('cluster.json.new')
      const step = `${name} ${isMetadata ? Object.keys(JSON.parse(readFileSync(String(path), 'utf8'))).sort() : path}`
      hasCrashed ||= !steps.has(step)
      steps.add(step)
      if (hasCrashed) throw new Error('crash')
      return real(path, argument)
    })
  })
  const restore = (): void => {
    for (const spy of spies) spy.mockRestore()
    syncBuiltinESMExports()
  }
  syncBuiltinESMExports()
  onTestFinished(restore)
  while (!site.nodes.has(3)) {
    hasCrashed = false
    await disks.start(3).catch(({ message }) => expect(message).toBe('crash'))
    if (!isAdmitted()) expect(tablesIn(directory)).toEqual(tables)
  }
  restore()
  expect(steps.size).toBeGreaterThan(tables.length + 5)
  await disks.expectBack(3, 'new id')
  await site.voters(1, 2, 3)
  expect(existsSync(join(directory, 'former'))).toBe(false)
})

test('a member that the majority needs keeps its id and its tables', async () => {
  const disks = await SmallDisks.of(3)
  const { site } = disks
  await disks.leaveBehind(3)
  await site.stop(2)
  await disks.start(3)
  await site.until(() => disks.shortageOf(3)?.state === 'blocked')
  await site.says(/^3: .*Only [01] of 3 voters/)
  expect(site.node(3).view.ownId).toBe(disks.formerIds.get(3))
  await disks.start(2)
  await disks.expectBack(3, 'new id')
})

const smallReserve = { engine: { memtableBytes: 128 << 10, limits: { diskReserveBytes: dataBytes / 6 } } }

test('a full follower gets no tables until deletes let them fit, also after a restart', async () => {
  const disks = await SmallDisks.of(3, 'voter', smallReserve)
  const { site } = disks
  await disks.fillUp(3)
  await site.says(/^3: .*MiB are missing.*Deleting/)
  await site.stop(3)
  await disks.start(3)
  await site.until(() => site.node(3).view.shortageOf(site.node(3).view.ownId)?.state === 'too-small')
  expect(site.node(3).view.snapshotCounts?.receivedBytes).toBe(0)
  await disks.keepOnly(4, 3)
  await disks.expectBack(3, 'new id', 4)
  await site.voters(1, 2, 3)
  expect(existsSync(join(site.directory(3), 'former'))).toBe(false)
})

test('a full follower that has given up its tables does not fill its disk from the whole log again', async () => {
  const disks = await SmallDisks.of(3, 'voter', smallReserve, true)
  const { site } = disks
  await disks.fillUp(3)
  await disks.keepOnly(4, 3)
  const returns = (): number => site.said.filter((line) => line.includes('old tables were deleted')).length
  await site.until(() => returns() > 0 && site.nodes.has(3))
  await site.stop(3)
  await disks.start(3)
  await site.until(() => returns() > 1 || (site.nodes.get(3)?.view.snapshotCounts?.receivedBytes ?? 0) > 0)
  expect([returns(), disks.members.get(1)?.log.firstIndex]).toEqual([1, 1])
  await disks.expectBack(3, 'new id', 4)
})

test('a full follower keeps its id if the snapshot fits beside its tables', async () => {
  const disks = await SmallDisks.of(3, 'voter', smallReserve)
  await disks.fillUp(3)
  await disks.keepOnly(0, 3)
  await disks.expectBack(3, 'same id', 0)
})

test('a full follower keeps its tables and its vote if the disk of the leader is lost', async () => {
  const disks = await SmallDisks.of(3, 'voter', smallReserve)
  const { site } = disks
  await disks.fillUp(3)
  const lost = await site.atLeader(async (leader) => (leader === site.node(1) ? 1 : 2))
  await disks.keepOnly(4, 3)
  const tables = tablesIn(site.directory(3))
  await site.stop(lost)
  site.wipe(lost)
  await site.says(/^3: .*Only [01] of 3 voters/)
  expect(site.node(3).view.ownId).toBe(disks.formerIds.get(3))
  expect(tablesIn(site.directory(3))).toEqual(tables)
  disks.sizes.delete(3)
  await disks.start(lost)
  await disks.expectBack(3, 'same id', 4)
})

test('a member that is not admitted continues under its id', { tags: 'long' }, async () => {
  const disks = await SmallDisks.of(3)
  const { site } = disks
  await disks.leaveBehind(3)
  await new Promise((onFailure) => disks.start(3, { onFailure }))
  await site.stop(2, 3)
  await site.until(() => site.node(1).view.peers.every(({ isConnected }) => !isConnected))
  disks.sizes.delete(3)
  await disks.start(3)
  await disks.expectBack(3, 'same id')
  await site.put('next', 'by 1 and 3')
})

test('two voters of five return at once', { tags: 'long' }, async () => {
  const disks = await SmallDisks.of(5)
  await disks.leaveBehind(4, 5)
  await Promise.all([disks.start(4), disks.start(5)])
  for (const n of [4, 5]) await disks.expectBack(n, 'new id')
  await disks.site.voters(1, 2, 3, 4, 5)
})

test('a replica returns as a replica', { tags: 'long' }, async () => {
  const disks = await SmallDisks.of(4, 'replica')
  await disks.leaveBehind(4)
  await disks.start(4, { joinToken: 'a used token' })
  await disks.expectBack(4, 'new id')
  expect(disks.site.node(4).view.members.at(-1)).toMatchObject({ role: 'learner', standing: 'replica' })
})

test('the files of a member that has lost its manifest give way to the snapshot', async () => {
  const disks = await SmallDisks.of(3)
  const directory = disks.site.directory(3)
  await disks.leaveBehind(3)
  for (const name of readdirSync(directory)) if (name.startsWith('MANIFEST')) fs.truncateSync(join(directory, name), 9)
  await disks.start(3)
  await disks.expectBack(3, 'new id')
  expect(existsSync(join(directory, 'former'))).toBe(false)
})

test.each([
  ['that has diverged', { retired: 'diverged', isExpendable: false }, 'own'],
  ['that an earlier release has retired', { retired: 'unknown' }, 'own'],
  ['of another cluster', { retired: 'removed', isExpendable: true }, 'other']
])('the files of a member %s never give way', async (_, retirement, clusterId) => {
  const directory = scratch()
  const metadata = await NodeMetadata.open(directory, () => 7)
  await metadata.save({ ...retirement, known: { clusterId: 'own', roster: { version: 7 } as never } })
  fs.writeFileSync(join(directory, '000009.sst'), values[0] as string)
  const aside = await setAside(directory, { metadata, id: 8, loss: retirement.retired } as Arrival, clusterId)
  expect(await reclaimableAt(directory, metadata)).toMatchObject({ formerBytes: 0, allBytes: 0 })
  await deleteExpendable(directory, metadata)
  expect(tablesIn(aside)).toEqual(['000009.sst'])
})

test("a database that was put in the place of the member's never gives way", async () => {
  const directory = scratch()
  const database = await open(directory)
  await database.put('only', 'here')
  await database.close()
  const metadata = await NodeMetadata.open(directory, () => 7)
  const known = { clusterId: 'own', roster: { version: 7 } as never }
  await metadata.save({ hasRun: true })
  const arrival = await arrivalAt(directory, () => 8, {})
  await arrival.metadata.save({ known })
  const aside = await setAside(directory, arrival, 'own')
  await deleteExpendable(directory, arrival.metadata)
  expect(readdirSync(aside)).toContain('IDENTITY')
})

test.each([
  ['may give way', 'nothing', true],
  ['never give way if it has stopped as an old copy', 'retirement', false],
  ['never give way if it has committed other entries', 'history', false]
])('after a recovery, the files of another survivor %s', async (_, difference, isExpendable) => {
  const site = await Site.ofThree()
  const nodes = [...site.nodes]
  const { clusterId } = site.node(1).view
  await site.stop(1, 2, 3)
  nodes.sort(([, a], [, b]) => b.view.lastIndex - a.view.lastIndex)
  const [directory, other] = nodes.map(([n]) => site.directory(n)) as [string, string]
  if (difference === 'retirement')
    await (await NodeMetadata.read(other))?.save({ retired: 'diverged', isExpendable: false })
  for (const [leader, at] of difference === 'history' ? [directory, other].entries() : []) {
    const file = new AcknowledgementFile(at, clusterId, systemClock)
    file.save([], [{ term: 1, first: 1, last: 2, leader }])
    await file.close()
  }
  const fixed = { lost: ['1', '2', '3'], clusterId: randomUUID(), isDryRun: false, user: 'operator', timeMs: 0 }
  await recoverCluster({ ...fixed, directory, others: [other], keyFor: async () => ({}), onProgress: () => {} })
  expect((await NodeMetadata.read(other))?.state).toMatchObject({ isExpendable })
})
