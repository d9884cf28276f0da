// The n-th disk call of `resetTime` fails, and the power may fail afterwards. The database has its old or its new time
// and no revived entry, and the repeated call completes the work.
import { beforeAll, expect, test } from 'vitest'
import native from '#native'
import { resetTimeIn } from '../../../lib/repair/reset-time.ts'
import { campaign, seedOf } from '../../support/campaign.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { failure, forEachCall, heal } from '../support/copies-world.ts'
import { directory, filesOf, Machine, machineWith, useMachineTime } from '../support/machine.ts'

/** Tests one in `step` calls. */
const { step } = campaign('reset of the time', { short: { step: 12 }, long: { step: 1 } })
const { below } = drawsOf(randomOf(seedOf('reset of the time')))
const [nowMs, wrongMs] = [1_700_000_000_000, 1_800_000_000_000]

beforeAll(useMachineTime)

const reset = (machine: Machine) => resetTimeIn(directory, { clock: () => nowMs }, machine.environment)

async function stateOf(machine: Machine): Promise<{ timeMs: number; keys: string[] }> {
  const copy = machineWith(await filesOf(machine))
  const db = await copy.run(copy.open({ clock: () => nowMs }))
  const state = { timeMs: db.snapshot().timeMs, keys: await copy.run(db.keys().all()) }
  await copy.run(db.close())
  copy.release()
  return state
}

test.each([5, 28])('with errno %i', async (errno) => {
  const first = new Machine(1)
  for (const timeMs of [nowMs, wrongMs]) {
    const db = await first.run(first.open({ clock: () => timeMs }))
    await first.run(Promise.all([db.put(`at ${timeMs}`, 'v'), db.put('session', 'v', { expiresAt: nowMs + 1000 })]))
    if (timeMs === nowMs) await first.run(db.flush())
    await first.run(db.close())
  }
  const [files, keys] = [await filesOf(first), [`at ${nowMs}`, `at ${wrongMs}`]]
  first.release()
  await forEachCall(
    { name: '', errno, forever: errno === 5 },
    () => 1 + below(2 * step - 1),
    async (fail) => {
      const machine = machineWith(files)
      fail(machine)
      await failure(machine, () => reset(machine))
      heal(machine)
      if (errno === 5) native.memoryCrash(machine.fs, below(2 ** 31))
      expect([nowMs, wrongMs].map((timeMs) => ({ timeMs, keys }))).toContainEqual(await stateOf(machine))
      await machine.run(reset(machine))
      if (errno === 5) native.memoryCrash(machine.fs, 0)
      expect(await stateOf(machine)).toEqual({ timeMs: nowMs, keys })
      return machine
    }
  )
})
