// What happens on a Machine does not depend on the speed of the computer.
import { setTimeout as sleep } from 'node:timers/promises'
import { beforeAll, describe, expect, test, vi } from 'vitest'
import { timers } from '../../../lib/base/timers.ts'
import { Machine, useMachineTime, Waits } from '../support/machine.ts'

async function yieldOften(): Promise<string> {
  for (let i = 0; i < 200; i++) await new Promise<void>((resolve) => timers.nextTurn(resolve))
  return 'done'
}

describe('with real timers', () => {
  test('work may yield any number of times', async () => {
    expect(await new Machine(1).run(yieldOften())).toBe('done')
  })

  test('work that cannot end is detected', async () => {
    await expect(new Machine(1).run(new Promise(() => {}))).rejects.toThrow(Waits)
  })
})

describe('with the time of the machine', () => {
  beforeAll(useMachineTime)

  test('no timer fires while work yields', async () => {
    const call = vi.fn()
    timers.after(1, call)
    await new Machine(1).run(yieldOften())
    expect(call).not.toHaveBeenCalled()
  })

  test('the clock of the engine follows the timers and not real time', async () => {
    const startMs = timers.monotonicMs()
    await sleep(10)
    await new Machine(1).run(new Promise<void>((resolve) => timers.after(5_000, resolve)))
    expect(timers.monotonicMs() - startMs).toBeCloseTo(5_000, 0)
  })
})
