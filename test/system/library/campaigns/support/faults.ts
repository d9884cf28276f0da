// The n-th disk call fails, in the long form for every n: once or permanently, with an I/O error or with a full disk.
// Every call of the database must succeed or reject with a VarveError, and no acknowledged write may be lost.
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Fault, FaultRun } from '../../../../lib/support/fault-run.ts'
import { useMachineTime } from '../../../../lib/support/machine.ts'
import { progress, report, seedOf } from '../../../../support/campaign.ts'
import { layoutAt } from '../../../../support/layouts.ts'
import { drawsOf, randomOf } from '../../../../support/random.mjs'

const errors = [
  { name: 'EIO', errno: 5 },
  { name: 'ENOSPC', errno: 28 }
]

interface FaultCampaign {
  /** The campaign tests one in `step` calls. */
  readonly step: number
  /** Whether a failing write stores a part of its bytes. */
  readonly shortWrite: boolean
}

/** Declares the tests of a campaign. */
export function testFaults(name: string, { step, shortWrite }: FaultCampaign): void {
  const seed = seedOf(name)
  const { below } = drawsOf(randomOf(seed))
  const counts = { runs: 0, failures: 0, calls: 0 }
  const unhandled: unknown[] = []
  const note = (error: unknown): void => {
    unhandled.push(error)
  }

  beforeAll(() => {
    useMachineTime()
    process.on('unhandledRejection', note)
  })
  afterAll(() => {
    process.off('unhandledRejection', note)
    console.log(`${name}: ${JSON.stringify(counts)}`)
    report(name, counts)
  })

  async function run(fault: Fault, n: number, order: number, powerCut: number | undefined): Promise<boolean> {
    try {
      const one = new FaultRun(seed, order, fault)
      const isOver = await one.work(n)
      if (isOver) expect(one.collections > 0).toBe(fault.layout.largeValueBytes > 0)
      await one.checkAfter(powerCut)
      expect(unhandled).toEqual([])
      one.machine.release()
      counts.runs++
      counts.failures += one.failures
      return isOver
    } catch (error) {
      const after = powerCut === undefined ? 'the process died' : `a power cut of seed ${powerCut}`
      throw new Error(`call ${n} of order ${order} fails, then ${after}: ${String(error)}`, { cause: error })
    }
  }

  const faults = errors
    .flatMap((error) => [false, true].map((forever) => ({ ...error, shortWrite, forever })))
    .map((fault, i): Fault => ({ ...fault, layout: layoutAt(seed + i) }))

  test.each(faults)('$name, for ever: $forever', async (fault) => {
    let isOver = false
    for (let n = 1 + below(step); !isOver; n += 1 + below(step * 2 - 1)) {
      progress(`${name}: fault ${faults.indexOf(fault) + 1} of ${faults.length}, call ${n}`)
      isOver = await run(fault, n, 0, undefined)
      // With another order of jobs, the n-th call is a different one.
      await run(fault, n, 1 + below(2 ** 31), below(4) === 0 ? 0 : 1 + below(2 ** 31))
      if (!isOver) counts.calls = Math.max(counts.calls, n)
    }
  })
}
