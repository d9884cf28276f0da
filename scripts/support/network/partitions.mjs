// The partitions of three members, and what happens in each.
import { setTimeout as pause } from 'node:timers/promises'

/**
 * @typedef {import('./network.mjs').Cut} Cut
 * @typedef {import('./parted.mjs').PartedCluster} PartedCluster
 *
 * @typedef {object} Fault
 * @property {(leader: number, others: readonly [number, number]) => readonly Cut[]} cuts
 * @property {'leader' | 'follower'} [isolates] The role of a member that is cut off from both others in both directions.
 * @property {number} [flips]
 *
 * @typedef {object} Figures
 * @property {number} rounds
 * @property {number} settledMsMax
 * @property {number} healedMsMax
 * @property {number} termsMax
 * @property {number} steppedDownMsMax The time until an isolated leader reports that it does not lead.
 * @property {number} askedAlone The reads and writes that were sent to an isolated leader.
 * @property {number} answeredAlone How many of them it answered.
 * @property {number} disturbed How often an isolated member changed the term or the leader when it rejoined.
 */

/** @type {(a: number, b: number) => Cut[]} */
const both = (a, b) => [
  { at: a, from: b },
  { at: b, from: a }
]

/** @type {Readonly<Record<string, Fault>>} */
export const faults = {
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

/** The time limit of each phase, which only a cluster that hangs reaches. */
const phaseMsMax = 60_000
/** The default election timeout. */
const electionMs = 1_000
const flipMs = 300
/** An isolated leader gets more requests than this, however slow the machine is. */
export const askedMin = 10

/** @param {number} leader */
const others = (leader) => [1, 2, 3].filter((member) => member !== leader)

/**
 * Writes the key that an isolated leader is asked for. The leader may change meanwhile on a busy machine.
 *
 * @param {PartedCluster} cluster
 */
async function putBefore(cluster) {
  for (const endMs = performance.now() + phaseMsMax; ; await pause(50)) {
    const answer = await cluster.network.ask(
      (await cluster.oneLeader(phaseMsMax)).leader,
      'PUT before here',
      phaseMsMax
    )
    if (answer.startsWith('+OK')) return
    if (performance.now() > endMs) throw new Error(`The leader has answered a write with "${answer}".`)
  }
}

/**
 * Sends writes and reads to an isolated leader for at least two election timeouts, and until it has stepped down.
 *
 * @param {PartedCluster} cluster
 * @param {number} leader
 * @param {Figures} figures
 */
async function askAlone(cluster, leader, figures) {
  const startMs = performance.now()
  const asked = []
  let steppedDownMs
  while (performance.now() - startMs < 2 * electionMs || asked.length <= askedMin || steppedDownMs === undefined) {
    if (performance.now() - startMs > phaseMsMax) throw new Error('An isolated leader has not stepped down.')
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
  figures.steppedDownMsMax = Math.max(figures.steppedDownMsMax, Math.round(steppedDownMs))
}

/**
 * @param {PartedCluster} cluster
 * @param {Fault} fault
 * @param {boolean} isInOrder Whether the follower with the lower id is the first one of the fault.
 * @param {Figures} figures
 */
async function strike(cluster, { cuts, isolates, flips = 0 }, isInOrder, figures) {
  const { leader } = await cluster.oneLeader(phaseMsMax)
  const [a, b] = isInOrder ? others(leader) : others(leader).reverse()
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

/**
 * Causes each of the named faults several times, and returns the figures by fault.
 *
 * @param {PartedCluster} cluster
 * @param {{ names: readonly string[], rounds: number, below: (bound: number) => number }} options `below` draws a whole number.
 */
export async function causePartitions(cluster, { names, rounds, below }) {
  await putBefore(cluster)
  /** @type {Record<string, Figures>} */
  const byFault = {}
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
    for (let round = 0; round < rounds; round++) await strike(cluster, faults[name], below(2) === 0, figures)
  }
  return byFault
}
