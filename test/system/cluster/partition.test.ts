// Partitions three member processes with iptables between network namespaces. There must soon be one leader again,
// terms must hardly grow, an isolated member must rejoin without disturbing the others, and an isolated leader must
// answer no requests.
import { afterAll, describe, expect, test } from 'vitest'
import { campaign, isLong, report, seedOf } from '../../support/campaign.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { skipUnless } from '../../support/skip.ts'
import { type Cut, canPart } from './support/network.ts'
import { PartedCluster } from './support/parted.ts'

const both = (a: number, b: number): Cut[] => [
  { at: a, from: b },
  { at: b, from: a }
]

interface Fault {
  readonly cuts: (leader: number, others: readonly [number, number]) => readonly Cut[]
  /** The role of a member that is cut off from both others in both directions. */
  readonly isolates?: 'leader' | 'follower'
  readonly flips?: number
}

const faults: Readonly<Record<string, Fault>> = {
  'leader alone': { cuts: (leader, [a, b]) => [...both(leader, a), ...both(leader, b)], isolates: 'leader' },
  'no follower hears the leader': {
    cuts: (leader, [a, b]) => [
      { at: a, from: leader },
      { at: b, from: leader }
    ]
  },
  'follower alone': { cuts: (leader, [a, b]) => [...both(a, leader), ...both(a, b)], isolates: 'follower' },
  'the leader hears no follower': {
    cuts: (leader, [a, b]) => [
      { at: leader, from: a },
      { at: leader, from: b }
    ]
  },
  'a follower does not hear the leader': { cuts: (leader, [a]) => [{ at: a, from: leader }] },
  'the leader does not hear a follower': { cuts: (leader, [a]) => [{ at: leader, from: a }] },
  'bridge: a follower hears both, the leader and the other follower not each other': {
    cuts: (leader, [a]) => both(leader, a)
  },
  'bridge: the leader hears both, the followers not each other': { cuts: (_, [a, b]) => both(a, b) },
  'leader flaps': { cuts: (leader, [a, b]) => [...both(leader, a), ...both(leader, b)], flips: 8 },
  'follower flaps': { cuts: (leader, [a, b]) => [...both(a, leader), ...both(a, b)], flips: 8 }
}

const settledMs = 3_000
/** Time limit of each phase. Longer ones fail the test; shorter ones are reported. */
const phaseMsMax = 60_000
const termsMax = 5
const electionMs = 1_000
const flipMs = 300
/** An isolated leader gets more requests than this, however slow the machine is. */
const askedMin = 10

const { names, rounds } = campaign('partitions', {
  short: { names: ['leader alone', 'no follower hears the leader'], rounds: 1 },
  long: { names: Object.keys(faults), rounds: 5 }
})

interface Figures {
  rounds: number
  settledMsMax: number
  healedMsMax: number
  termsMax: number
  /** Time until an isolated leader reports that it does not lead. */
  steppedDownMsMax: number
  /** Reads and writes that were sent to an isolated leader, and how many of them it answered. */
  askedAlone: number
  answeredAlone: number
  /** How often an isolated member changed the term or the leader when it rejoined. */
  disturbed: number
}

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))

/** Repeats the write if the leader changes, as it may on a busy machine. */
async function putAtLeader(cluster: PartedCluster, entry: string): Promise<void> {
  const put = async () => cluster.network.ask((await cluster.oneLeader(phaseMsMax)).leader, `PUT ${entry}`, phaseMsMax)
  await expect.poll(put, { timeout: phaseMsMax }).toMatch(/^\+OK/)
}

/** Sends writes and reads to an isolated leader for at least two election timeouts. */
async function askAlone(cluster: PartedCluster, leader: number, figures: Figures): Promise<void> {
  const startMs = performance.now()
  const asked: Promise<string>[] = []
  let steppedDownMs: number | undefined
  while (performance.now() - startMs < 2 * electionMs || asked.length <= askedMin) {
    asked.push(
      cluster.network.ask(leader, 'GET before', electionMs),
      cluster.network.ask(leader, 'PUT alone 1', electionMs)
    )
    const said = await cluster.network.ask(leader, 'STATUS', electionMs)
    if (steppedDownMs === undefined && said.includes('Role: FOLLOWER')) steppedDownMs = performance.now() - startMs
    await pause(100)
  }
  const answers = await Promise.all(asked)
  figures.askedAlone += answers.length
  figures.answeredAlone += answers.filter((answer) =>
    /^(\+OK\n\+OK|here|-NOT_FOUND)/.test(answer.replaceAll('\r', ''))
  ).length
  figures.steppedDownMsMax = Math.max(figures.steppedDownMsMax, Math.round(steppedDownMs ?? Number.POSITIVE_INFINITY))
}

async function strike(cluster: PartedCluster, name: string, figures: Figures): Promise<void> {
  const { cuts, isolates, flips = 0 } = faults[name] as Fault
  const { leader } = await cluster.oneLeader(phaseMsMax)
  const [a = 0, b = 0] = oneOf([0, 1]) === 0 ? others(leader) : others(leader).reverse()
  const before = await cluster.allAsOne(phaseMsMax)
  for (let flip = 0; flip < flips; flip++) {
    cluster.network.cut(cuts(leader, [a, b]))
    await pause(flipMs)
    cluster.network.heal()
    await pause(flipMs)
  }
  if (flips === 0) cluster.network.cut(cuts(leader, [a, b]))
  const [settled] = await Promise.all([
    cluster.oneLeader(phaseMsMax),
    isolates === 'leader' ? askAlone(cluster, leader, figures) : undefined
  ])
  // Long enough for an isolated follower to try an election.
  if (isolates === 'follower') await pause(2 * electionMs)
  const apart = await cluster.termMax()
  cluster.network.heal()
  const healed = await cluster.oneLeader(phaseMsMax)
  const after = await cluster.allAsOne(phaseMsMax)
  const isDisturbed = isolates !== undefined && (after !== apart || healed.leader !== settled.leader)
  if (isDisturbed || (isolates === 'follower' && after !== before)) figures.disturbed++
  figures.rounds++
  figures.settledMsMax = Math.max(figures.settledMsMax, settled.ms)
  figures.healedMsMax = Math.max(figures.healedMsMax, healed.ms)
  figures.termsMax = Math.max(figures.termsMax, after - before)
}

const others = (leader: number): number[] => [1, 2, 3].filter((member) => member !== leader)
const { oneOf } = drawsOf(randomOf(seedOf('partitions')))

describe.runIf(skipUnless('partitions', canPart(), 'needs root, namespaces and iptables'))('partitions', () => {
  let cluster: PartedCluster | undefined
  afterAll(() => cluster?.close())

  test('one leader soon, few new terms, no disturbance, and no answers from an isolated leader', async () => {
    cluster = new PartedCluster()
    await putAtLeader(cluster, 'before here')
    const byFault: Record<string, Figures> = {}
    for (const name of names) {
      const figures = {
        rounds: 0,
        settledMsMax: 0,
        healedMsMax: 0,
        termsMax: 0,
        steppedDownMsMax: 0,
        askedAlone: 0,
        answeredAlone: 0,
        disturbed: 0
      }
      byFault[name] = figures
      for (let round = 0; round < rounds; round++) await strike(cluster, name, figures)
    }
    report('partitions', byFault)
    console.log(`partitions: ${JSON.stringify(byFault)}`)
    expect(byFault['leader alone']?.askedAlone).toBeGreaterThan(askedMin)
    for (const [name, figures] of Object.entries(byFault)) {
      expect([name, figures.answeredAlone]).toEqual([name, 0])
      expect(figures.termsMax, name).toBeLessThanOrEqual(termsMax)
      // In the short form other tests run at the same time, so durations mean nothing.
      if (!isLong) continue
      expect([name, figures.disturbed]).toEqual([name, 0])
      expect(Math.max(figures.settledMsMax, figures.healedMsMax), name).toBeLessThanOrEqual(settledMs)
      // The leader checks its quorum once per election timeout, and the request takes some time too.
      expect(figures.steppedDownMsMax, name).toBeLessThanOrEqual(1.5 * electionMs)
    }
  })
})
