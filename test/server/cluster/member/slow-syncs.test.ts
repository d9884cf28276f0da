// Tests elections, handovers and clients while the syncs of some or all members are slow.
import { describe, expect, onTestFinished, test } from 'vitest'
import type { ClusterMember } from '../../../../server/cluster/member/member.ts'
import type { StoreError } from '../../../../server/core/store/store.ts'
import { checksOf } from '../../../../server/http/metrics/all.ts'
import { seedOf } from '../../../support/campaign.ts'
import { randomOf } from '../../../support/random.mjs'
import { Members } from '../support/members.ts'
import { ServedMembers } from '../support/served-members.ts'

const seed = seedOf('slow syncs')
const ticksPerSecond = 40
const hung = Number.POSITIVE_INFINITY

/** The time of a sync for each member, or the range of random times. */
type Disks = readonly (number | readonly [number, number])[]

const all = (count: number, disk: Disks[number]): Disks => Array.from({ length: count }, () => disk)

class Cluster {
  members!: Members
  disks: Disks = []
  readonly #random = randomOf(seed)

  static async start(count: number, disks: Disks = []): Promise<Cluster> {
    const cluster = new Cluster()
    cluster.disks = disks
    cluster.members = await Members.start(count, seed, { syncMs: (id) => cluster.#syncMs(id) })
    onTestFinished(() => cluster.members.close())
    await cluster.elected()
    return cluster
  }

  #syncMs(id: number): number {
    const disk = this.disks[id - 1] ?? 0
    return typeof disk === 'number' ? disk : disk[0] + this.#random() * (disk[1] - disk[0])
  }

  get term(): number {
    return Math.max(...this.members.nodes.map(({ store }) => store?.raftStatus.term ?? 0))
  }

  get leaderId(): number | undefined {
    return this.members.leader?.id
  }

  /** Resolves with the seconds until a leader has committed an entry. */
  async elected(): Promise<number> {
    const { members } = this
    const began = members.ticks
    await members.until(() => members.leader !== undefined, 90)
    return (members.ticks - began) / ticksPerSecond
  }

  /** Writes one key after the other, and returns the outcomes. */
  async write(seconds: number): Promise<string[]> {
    const { members } = this
    const outcomes: string[] = []
    for (const end = members.ticks + seconds * ticksPerSecond; members.ticks < end; await members.pass(4)) {
      const store = members.leader?.store
      if (store !== undefined) outcomes.push(await put(store))
    }
    return outcomes
  }

  async killLeader(isNoticed: boolean): Promise<void> {
    const { members } = this
    const id = this.leaderId as number
    await members.down(members.node(id))
    if (isNoticed) for (const { store } of members.nodes) store?.lost(id)
  }
}

const put = (store: ClusterMember): Promise<string> =>
  store.write([{ type: 'put', key: Buffer.from('k'), value: Buffer.from('v') }]).then(
    () => 'written',
    ({ code }: StoreError) => code
  )

type Kind = readonly [name: string, disks: Disks, seconds: number]

const kinds: readonly Kind[] = [
  ['three members with 700 ms', all(3, 700), 0.7],
  ['a slow majority of three', [0, 2_000, 2_000], 2]
]
const furtherKinds: readonly Kind[] = [
  ['three members with 5 s', all(3, 5_000), 5],
  ['five members with 2 s', all(5, 2_000), 2],
  ['three members with 0.3 to 3 s', all(3, [300, 3_000]), 3],
  ['five members with 0.3 to 3 s', all(5, [300, 3_000]), 3],
  ['a slow majority of five', [0, 0, 2_000, 2_000, 2_000], 2]
]

for (const [name, ...kind] of kinds) describe(name, () => testsOf(...kind))
for (const [name, ...kind] of furtherKinds) describe(name, { tags: 'long' }, () => testsOf(...kind))

function testsOf(disks: Disks, seconds: number): void {
  test('keep their leader, and answer all writes', async () => {
    const cluster = await Cluster.start(disks.length)
    const { term } = cluster
    await cluster.write(1)
    cluster.disks = disks
    expect(new Set(await cluster.write(20))).toEqual(new Set(['written']))
    expect(cluster.term).toBe(term)
  })

  test('elect a leader when the cluster is founded, and after a start of all members', async () => {
    const cluster = await Cluster.start(disks.length, disks)
    const { members, term } = cluster
    expect(term).toBeLessThanOrEqual(3)
    for (const node of members.nodes) await members.down(node)
    for (const node of members.nodes) await members.up(node)
    expect(await cluster.elected()).toBeLessThan(3 + 10 * seconds)
    expect(cluster.term - term).toBeLessThanOrEqual(2)
  })

  test.each([
    ['ends after slow writes', true, 10],
    ['falls silent after slow writes', false, 10],
    ['ends before any sync was slow', true, 0]
  ])('replace a leader that %s', async (_how, isNoticed, writingSeconds) => {
    const cluster = await Cluster.start(disks.length)
    await cluster.write(1)
    cluster.disks = disks
    await cluster.write(writingSeconds)
    const { term } = cluster
    await cluster.killLeader(isNoticed)
    expect(await cluster.elected()).toBeLessThan(3 + 10 * seconds)
    expect(cluster.term - term).toBeLessThanOrEqual(2)
  })
}

test('a single member elects itself in one term, and answers writes', async () => {
  const cluster = await Cluster.start(1, [5_000])
  const { term } = cluster
  expect(await cluster.write(8)).toEqual(['written', 'written'])
  expect([term, cluster.term]).toEqual([1, 1])
})

test('a disk counts as slow from its first long sync until its last syncs were all quick', async () => {
  const cluster = await Cluster.start(3)
  const { members } = cluster
  const isSlow = () => members.store(1).syncs.diskOf(2)?.isSlow
  await cluster.write(1)
  expect(isSlow()).toBe(false)
  cluster.disks = all(3, 2_000)
  for (let i = 0; i < 3; i++) {
    await put(members.store(1))
    await members.pass(12)
    expect(isSlow()).toBe(true)
  }
  cluster.disks = []
  await cluster.write(2)
  expect(isSlow()).toBe(false)
})

test.each([
  [true, 0.5],
  [false, 2.5]
])('a hung follower does not delay the election (the loss is noticed: %s)', async (isNoticed, seconds) => {
  const cluster = await Cluster.start(5)
  cluster.disks = [0, hung]
  await cluster.write(3)
  await cluster.killLeader(isNoticed)
  expect(await cluster.elected()).toBeLessThan(seconds)
})

test('one slow sync of all members does not delay the election after a split vote', async () => {
  const cluster = await Cluster.start(3)
  const { members, term } = cluster
  await cluster.write(1)
  cluster.disks = all(3, 5_000)
  const written = put(members.store(1))
  await members.pass(4)
  cluster.disks = []
  await written
  await members.pass(8)
  await cluster.killLeader(false)
  // Both campaign in the same tick.
  for (const id of [2, 3]) members.store(id).waitForFirst(25)
  expect(await cluster.elected()).toBeLessThan(6)
  expect(cluster.term).toBeGreaterThan(term + 1)
})

describe('a leader', () => {
  test.each([
    ['700 ms', [700, 700, 0], 15],
    ['200 ms', [200, 200, 0], 15],
    ['3 s', [3_000, 3_000, 700], 25],
    ['for ever', [hung, 700, 0], 3]
  ])('whose syncs take %s hands over once, to the better disk', async (_time, disks, seconds) => {
    const cluster = await Cluster.start(3)
    const { term } = cluster
    cluster.disks = disks
    await cluster.write(seconds)
    await cluster.elected()
    expect(cluster.leaderId).toBe(3)
    await cluster.write(15)
    expect(cluster.term).toBe(term + 1)
  })

  test('hands over without a failed write if its disk is only slow', async () => {
    const cluster = await Cluster.start(3)
    cluster.disks = [700]
    const outcomes = await cluster.write(10)
    expect(cluster.leaderId).not.toBe(1)
    expect(outcomes.filter((one) => one !== 'NOT_LEADER' && one !== 'written')).toEqual([])
  })

  test.each([
    ['the other disks are only a little better', [900, 600, 600], [900, 600, 600]],
    ['one of its syncs takes 1.5 s', [1_500], []],
    ['the other disks become slow a moment after its own', [5_000], all(3, 5_000)]
  ])('stays if %s', async (_why, first, later) => {
    const cluster = await Cluster.start(3)
    const { term, members } = cluster
    await cluster.write(1)
    cluster.disks = first
    const written = put(members.store(1))
    await members.pass(4)
    cluster.disks = later
    expect(await written).toBe('written')
    await cluster.write(15)
    expect(cluster.term).toBe(term)
  })

  test('is replaced ever more seldom if every leader becomes slow', async () => {
    const cluster = await Cluster.start(3)
    const { term } = cluster
    while (cluster.members.ticks < 80 * ticksPerSecond) {
      cluster.disks = [1, 2, 3].map((id) => (id === cluster.leaderId ? 700 : 0))
      await cluster.write(0.5)
    }
    expect(cluster.term - term).toBeLessThanOrEqual(5)
    cluster.disks = [1, 2, 3].map((id) => (id === cluster.leaderId ? hung : 0))
    const began = cluster.members.ticks
    expect(await cluster.write(0.1)).toEqual(['OUTCOME_UNKNOWN'])
    expect(cluster.members.ticks - began).toBeLessThan(13 * ticksPerSecond)
  })

  test('hands over on request although all disks are slow', async () => {
    const cluster = await Cluster.start(3, all(3, 2_000))
    const { members, term } = cluster
    const leader = members.leader?.store as ClusterMember
    const successor = ((cluster.leaderId as number) % 3) + 1
    const before = put(leader)
    leader.handover.begin(successor)
    expect(await Promise.all([before, put(leader)])).toEqual(['written', 'NOT_LEADER'])
    await cluster.elected()
    expect([cluster.leaderId, cluster.term]).toEqual([successor, term + 1])
  })
})

test('with syncs of 5 s, all members stay ready, report the disks, and serve clients through a failover', async () => {
  let syncMs = 0
  const cluster = await ServedMembers.start(seed, { syncMs: () => syncMs })
  const client = await cluster.connect(2)
  syncMs = 5_000
  for (let i = 1; i <= 4; i++) {
    expect([await client('INCR n'), await client('GET n')]).toEqual([`:${i}`, `$1 ${i}`])
    for (const id of [1, 2, 3]) {
      const checks = checksOf({ server: cluster.server(id), database: cluster.members.store(id).database })
      expect(Object.values(checks).filter(Boolean)).toEqual([])
    }
  }
  expect((await client('VARVE.CLUSTER STATUS')).match(/sync_ms :5\d{3} \$9 slow_disk :1/g)).toHaveLength(3)
  await cluster.kill(1)
  for (const id of [2, 3]) cluster.members.store(id).lost(1)
  const reader = await cluster.connect(3)
  expect(await Promise.all([client('SET k v'), reader('GET n')])).toEqual(['+OK', '$1 4'])
})
