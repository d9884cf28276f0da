// Runs whole clusters of production code under faults: no seed may violate a guarantee, and the same seed must give the
// same simulation, including all bytes on its disks.
import { describe, expect, test } from 'vitest'
import { productionClasses } from '../../../server/simulation/production/plan.ts'
import {
  type ProductionOptions,
  type ProductionOutcome,
  type ProductionTotals,
  simulateProduction
} from '../../../server/simulation/production/simulation.ts'
import { campaign, isLong, meetsRareEvents, report, seedOf } from '../../support/campaign.ts'

const steps = 3_000
// The long form must have seen each of these events at least once per five seeds.
const counted = ['elections', 'powerCuts', 'kills', 'stops', 'snapshots', 'acknowledged'] as const

type Sum = { -readonly [Name in keyof ProductionTotals]: number }

function add(sum: Sum | undefined, totals: ProductionTotals): Sum {
  if (sum === undefined) return { ...totals }
  for (const name of Object.keys(totals) as (keyof ProductionTotals)[])
    sum[name] = (sum[name] ?? 0) + (totals[name] ?? 0)
  return sum
}

const commandOf = ({ seed, seedClass }: ProductionOutcome): string =>
  `varve simulate --production --seed ${seed} --steps ${steps} --class ${seedClass}`

/** Runs a seed and returns its totals. Throws if it violates a guarantee or has too few events to be meaningful. */
async function checkedRun(options: ProductionOptions): Promise<ProductionTotals> {
  const outcome = await simulateProduction(options)
  const { violation, totals } = outcome
  if (violation) throw new Error(`${commandOf(outcome)}: ${JSON.stringify(violation)}`)
  if (totals.events < steps || totals.acknowledged < 30 || totals.faults < 8) {
    throw new Error(`${commandOf(outcome)} shows too little: ${JSON.stringify(totals)}`)
  }
  return totals
}

describe('simulation of production code', () => {
  test('no seed violates a guarantee', async () => {
    const seeds = campaign('simulation of production', { short: 7, long: 600 })
    const first = seedOf('simulation of production')
    let sum: Sum | undefined
    for (let seed = first; seed < first + seeds; seed++) {
      sum = add(sum, await checkedRun({ seed, steps }))
      if (isLong && (seed - first) % 50 === 49) console.log(`${seed - first + 1} seeds: ${JSON.stringify(sum)}`)
    }
    // Few seeds may lack one of the events, so more are tried.
    const lacksEvent = (): boolean => sum?.collections === 0 || counted.some((name) => sum?.[name] === 0)
    let runs = seeds
    for (; lacksEvent() && runs < seeds + 100; runs++) sum = add(sum, await checkedRun({ seed: first + runs, steps }))
    console.log(`simulation of ${runs} seeds of production code: ${JSON.stringify(sum)}`)
    report('simulation of production', { seeds: runs, steps, violations: 0, totals: sum })
    // Each event must happen at least once, however few seeds are run.
    for (const name of counted) expect(sum?.[name], name).toBeGreaterThanOrEqual(isLong ? seeds / 5 : 1)
    expect(sum?.collections).toBeGreaterThanOrEqual(isLong ? seeds / 50 : 1)
  })

  test('hash fields expire, and do not return', { tags: 'long' }, async () => {
    expect((await checkedRun({ seed: 1, steps, seedClass: 'fields' })).expired).toBeGreaterThan(10)
  })

  test('the same seed gives the same trace hash', { tags: 'long' }, async () => {
    const reruns = campaign('simulation of production reruns', { short: 2, long: 20, instrumented: 2 })
    const first = seedOf('simulation of production reruns')
    const hashes = new Set<string>()
    for (let seed = first; seed < first + reruns; seed++) {
      const options = { seed, steps: 1_000 }
      const once = await simulateProduction(options)
      expect(await simulateProduction(options)).toEqual(once)
      hashes.add(once.traceHash)
    }
    expect(hashes.size).toBe(reruns)
    report('simulation of production reruns', { reruns, identical: reruns })
  })

  test.each([
    [52, 'damage'],
    [1153, 'members']
  ])('the final checks wait until replaced tables are removed: seed %i', async (seed, seedClass) => {
    expect((await simulateProduction({ seed, steps, seedClass })).violation).toBeUndefined()
  })

  // A member needs one snapshot after another until the writes pause, which takes most of the events of a phase.
  test.each(campaign('long simulations', { short: [], long: [2235208424] }))(
    'a long phase leaves the next one its events: seed %i',
    async (seed) => expect((await simulateProduction({ seed, steps, seedClass: 'members' })).violation).toBeUndefined()
  )

  test('the last reads of a large cache have a time limit for each key', { tags: 'long' }, async () => {
    // The writes take under 20 seconds, and a single limit for all reads would be 30. Not every seed writes enough keys.
    const longMs = 55_000
    let virtualMs = 0
    for (let seed = 1; seed <= 20 && virtualMs <= longMs; seed++) {
      const outcome = await simulateProduction({ seed, steps: 50_000, seedClass: 'cache', plan: [] })
      expect(outcome.violation).toBeUndefined()
      virtualMs = outcome.totals.virtualMs
    }
    expect(virtualMs).toBeGreaterThan(longMs)
  })

  test('a node that lacks megabytes catches up at the end, although its seed has the lowest rate', {
    tags: 'long'
  }, async () => {
    const plan = [{ kind: 'leaveBehind', atMs: 500, forMs: 0, pick: 0, second: 0 }] as const
    const { violation, totals } = await simulateProduction({ seed: 7, steps: 40_000, seedClass: 'collections', plan })
    expect(violation).toBeUndefined()
    expect(totals).toMatchObject({ faults: 1, snapshots: 0 })
  })

  // The short form of the first campaign has no seed of this class.
  test('lost disks and old copies violate no guarantee', async () => {
    await checkedRun({ seed: 1, steps, seedClass: 'losses' })
  })

  test('the disk of a clone may start with entries of its own history', async () => {
    await checkedRun({ seed: 2274973291, steps, seedClass: 'losses' })
  })

  test('reordered appends do not multiply', { tags: 'long' }, async () => {
    await checkedRun({ seed: 1608006886, steps, seedClass: 'queues' })
  })

  test('entries expire by log time while clocks jump', async () => {
    const { expired } = await checkedRun({ seed: 1, steps, seedClass: 'clocks' })
    expect(expired).toBeGreaterThan(20)
  })

  test.each(campaign('simulation of transactions', { short: [1], long: [60] }))(
    'WATCH, MULTI and scripts on the servers of all nodes are linearizable: %i seeds',
    { tags: 'long' },
    async (seeds) => {
      const first = seedOf('simulation of transactions')
      let sum: Sum | undefined
      for (let seed = first; seed < first + seeds; seed++)
        sum = add(sum, await checkedRun({ seed, steps, seedClass: 'transactions' }))
      report('simulation of transactions', { seeds, totals: sum })
      if (meetsRareEvents) expect(sum?.watched).toBeGreaterThan(10 * seeds)
      expect(sum?.undecided).toBeLessThanOrEqual(seeds / 20)
    }
  )

  test('collections are linearizable and whole on all nodes, although leaders change between their batches', {
    tags: 'long'
  }, async () => {
    const seeds = campaign('simulation of collections', { short: 1, long: 40 })
    const first = seedOf('simulation of collections')
    let sum: Sum | undefined
    let runs = 0
    for (; runs < seeds || (sum?.interruptedBuilds === 0 && runs < 20); runs++)
      sum = add(sum, await checkedRun({ seed: first + runs, steps, seedClass: 'collections' }))
    report('simulation of collections', { seeds: runs, totals: sum })
    expect(sum?.interruptedBuilds).toBeGreaterThan(seeds / 2)
    if (meetsRareEvents) expect(sum?.verified).toBeGreaterThan(10 * seeds)
    expect(sum?.undecided).toBeLessThanOrEqual(seeds / 20)
  })

  test('blocking pops deliver each element once and last their time, although leaders change', {
    tags: 'long'
  }, async () => {
    const seeds = campaign('simulation of queues', { short: 1, long: 60 })
    const first = seedOf('simulation of queues')
    let sum: Sum | undefined
    for (let seed = first; seed < first + seeds; seed++)
      sum = add(sum, await checkedRun({ seed, steps, seedClass: 'queues' }))
    report('simulation of queues', { seeds, totals: sum })
    if (meetsRareEvents) expect(sum?.delivered).toBeGreaterThan(50 * seeds)
  })

  test('evictions remove whole keys for good, although leaders change', { tags: 'long' }, async () => {
    const seeds = campaign('simulation of a cache', { short: 1, long: 30 })
    const first = seedOf('simulation of a cache')
    let sum: Sum | undefined
    for (let seed = first; seed < first + seeds; seed++)
      sum = add(sum, await checkedRun({ seed, steps, seedClass: 'cache' }))
    report('simulation of a cache', { seeds, totals: sum })
    if (meetsRareEvents) expect(sum?.evicted).toBeGreaterThan(10 * seeds)
  })

  test('without faults, EXEC aborts only after a write of a watched key', async () => {
    const options = { seed: 1, steps: 1_000, plan: [], seedClass: 'transactions' }
    const once = await simulateProduction(options)
    expect([once.violation, once.totals.undecided]).toEqual([undefined, 0])
  })

  test('a simulation with the recorded plan is identical', async () => {
    const options: ProductionOptions = { seed: 3, steps: 1_000, seedClass: 'mixed' }
    const once = await simulateProduction(options)
    const lines: string[] = []
    const again = await simulateProduction({ ...options, plan: once.plan, listener: (line) => lines.push(line) })
    expect(again).toEqual(once)
    expect(lines[0]).toBe('0 ms  start 1 1 0 0')
  })

  test('without faults no node stops, and there is only the final power cut', async () => {
    const { violation, totals } = await simulateProduction({ seed: 1, steps: 1_000, plan: [], seedClass: 'mixed' })
    expect(violation).toBeUndefined()
    expect(totals).toMatchObject({ faults: 0, kills: 0, stops: 0 })
    // One for each node, in the last phase of the simulation.
    expect([3, 5]).toContain(totals.powerCuts)
  })

  test('the error for an unknown class lists the existing ones', async () => {
    await expect(simulateProduction({ seed: 1, steps: 100, seedClass: 'nonsense' })).rejects.toThrow(
      new RegExp(`"nonsense".*${productionClasses.map(({ name }) => name).join(', ')}`)
    )
  })

  test('the timers of the process are restored after a simulation', async () => {
    const before = [setTimeout, clearTimeout, setImmediate, clearImmediate]
    await simulateProduction({ seed: 2, steps: 300 })
    expect([setTimeout, clearTimeout, setImmediate, clearImmediate]).toEqual(before)
    expect(Object.hasOwn(performance, 'now')).toBe(false)
  })
})
