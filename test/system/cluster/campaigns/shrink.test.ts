// Tests that a failing simulation is shrunk and that the smaller simulation fails too. The failure comes from a disk
// that reports writes as durable too early.
import { expect, test } from 'vitest'
import { type Fault, planOf } from '../../../../server/simulation/plan.ts'
import { shrink } from '../../../../server/simulation/shrink.ts'
import { type ModelOptions, type ModelOutcome, simulate } from '../../../../server/simulation/simulation.ts'
import type { ViolationReport } from '../../../../server/simulation/violation.ts'
import { forgetfulDisk } from '../../../server/simulation/support/forgetful.ts'

interface Failing {
  readonly options: ModelOptions
  readonly outcome: ModelOutcome
}

// The first failing simulations of their class in which a leader lacks a committed entry. Which seeds these are may change
// with the core.
function failingRuns(): readonly Failing[] {
  const count = 3
  const failing: Failing[] = []
  for (let seed = 1; seed <= 40 && failing.length < count; seed++) {
    const options: ModelOptions = { seed, steps: 2_000, seedClass: 'crashes', makeDisk: forgetfulDisk }
    const outcome = simulate(options)
    if (outcome.violation?.promised === 'leader completeness') failing.push({ options, outcome })
  }
  expect(failing).toHaveLength(count)
  return failing
}

const fault: Fault = { kind: 'crash', atMs: 1, forMs: 2, pick: 3, second: 4 }
const again = (known: ModelOptions) => (changed: Partial<ModelOptions>) => simulate({ ...known, ...changed })

async function shrinkAndCheck({ options, outcome }: Failing): Promise<ModelOutcome> {
  const { outcome: smallest, runs } = await shrink(outcome, again(options))
  expect(smallest.violation?.promised).toBe(outcome.violation?.promised)
  expect(smallest.steps).toBeLessThan(outcome.steps)
  expect(runs).toBeLessThanOrEqual(300)
  // The printed plan is sufficient to repeat the simulation.
  const plan = planOf(JSON.parse(JSON.stringify(smallest.plan)))
  expect(simulate({ ...options, plan, steps: smallest.steps })).toEqual(smallest)
  // Each fault of the plan is necessary.
  for (const left of plan) {
    const others = plan.filter((other) => other !== left)
    const without = simulate({ ...options, plan: others, steps: smallest.steps })
    expect(without.violation?.promised).not.toBe(outcome.violation?.promised)
  }
  return smallest
}

test('failing simulations are shrunk to the necessary crashes', async () => {
  const smallest: ModelOutcome[] = []
  for (const failing of failingRuns()) smallest.push(await shrinkAndCheck(failing))
  // The necessary faults differ between runs, but there are seldom more.
  expect(Math.min(...smallest.map(({ plan }) => plan.length))).toBeLessThanOrEqual(3)
})

test.each([[[0]], [[99]], [[49, 50]], [[3, 41, 97]]])(
  'of 100 faults, exactly the necessary %j remain',
  async (picks) => {
    const plan = Array.from({ length: 100 }, (_, pick) => ({ ...fault, pick }))
    const necessary = plan.filter(({ pick }) => picks.includes(pick))
    const run = (tried: { plan: readonly Fault[]; steps: number }) => {
      const isSame = tried.steps >= 500 && necessary.every((one) => tried.plan.includes(one))
      return {
        ...tried,
        violation: { promised: isSame ? 'leader completeness' : 'election safety' } as ViolationReport
      }
    }
    const { outcome } = await shrink(run({ plan, steps: 2_000 }), run)
    expect([outcome.plan, outcome.steps]).toEqual([necessary, 500])
  }
)

test('a simulation that did not fail is not shrunk', async () => {
  const well: ModelOptions = { seed: 5, steps: 500, seedClass: 'crashes' }
  const unharmed = simulate(well)
  expect(await shrink(unharmed, again(well))).toEqual({ outcome: unharmed, runs: 0 })
})

test('a simulation with the recorded plan is identical', () => {
  const options: ModelOptions = { seed: 1, steps: 2_000, seedClass: 'crashes', makeDisk: forgetfulDisk }
  const outcome = simulate(options)
  const repeated = again(options)({ plan: outcome.plan })
  expect([repeated.traceHash, repeated.violation]).toEqual([outcome.traceHash, outcome.violation])
})

test.each<[unknown, RegExp]>([
  [{}, /must be a list/],
  [[fault, { ...fault, kind: 'flood' }], /fault 1 must have a kind \(crash, /],
  [[{ ...fault, atMs: -1 }], /fault 0/],
  [[{ ...fault, pick: 'one' }], /fault 0/],
  [[null], /fault 0/]
])('rejects the invalid plan %j', (value, said) => {
  expect(() => planOf(value)).toThrow(said)
})
