// Lets a sync fail while 64 writers wait for it, for each way of syncing. No writer may get an acknowledgement, all
// must get an error, and the database must refuse further writes but answer reads. After a kill and a restart it must
// work again, and after a power cut every write that was acknowledged as synced must be there.
import { spawnSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { campaign, report, seedOf } from '../../support/campaign.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { hasCommand, skipUnless } from '../../support/skip.ts'
import { hasPowerSwitch, PowerDisk, powerSwitchNeeds } from '../support/power.ts'
import { Expected, type Plan, WritingProcess } from '../support/rounds.ts'

const rounds = campaign('failing syncs', { short: 4, long: 60, instrumented: 1 })
const seed = seedOf('failing syncs')
const random = randomOf(seed)
const { below } = drawsOf(random)

const writers = 64
const syncing = 'fdatasync,io_submit,pwritev2'
const inject = (when: string): string[] => [
  ...['strace', '-f', '-qq', '--seccomp-bpf', '-o', '/dev/null', '-e', `trace=${syncing}`],
  ...['-e', `inject=${syncing}:error=EIO:when=${when}`]
]
const canTrace = hasCommand('strace') && spawnSync('strace', [...inject('1').slice(1), 'true']).status === 0

const counts = { rounds: 0, failedAtOpen: 0, acknowledged: 0, rejected: 0, powerCuts: 0 }

interface Place {
  readonly directory: string
  /** Cuts and restores the power, if that is possible on this machine. */
  readonly cut: () => void
  [Symbol.dispose](): void
}

function place(): Place {
  if (!skipUnless('power cuts', hasPowerSwitch, powerSwitchNeeds)) {
    const made = temporaryDirectory()
    return { directory: made.path, cut() {}, [Symbol.dispose]: made[Symbol.dispose] }
  }
  const disk = new PowerDisk()
  mkdirSync(disk.directory)
  const cut = (): void => {
    disk.cut()
    disk.restore()
    counts.powerCuts++
  }
  return { directory: disk.directory, cut, [Symbol.dispose]: () => disk[Symbol.dispose]() }
}

/** Writes until syncs fail, and checks the errors of the writers. */
async function failing(plan: Plan): Promise<WritingProcess> {
  // strace counts calls per thread, so the n-th sync of the log fails, and perhaps none of other files. It fails once,
  // or from then on.
  const child = new WritingProcess(plan, inject(`${1 + below(40)}${below(2) === 0 ? '' : '+'}`))
  await child.listen(() => {
    if (/^(stopped|failed)/.test(child.said.at(-1) ?? '')) child.kill()
  })
  counts.rounds++
  counts.acknowledged += child.acknowledged
  if (!child.said.includes('open')) {
    expect(child.said).toEqual(['opening', 'failed VARVE_IO_ERROR'])
    counts.failedAtOpen++
    return child
  }
  expect(child.said).toEqual(['opening', 'open', 'stopped 0 VARVE_POISONED'])
  expect([...new Set(child.errors.map(({ code }) => code))]).toEqual(['VARVE_POISONED'])
  expect(new Set(child.errors.map(({ writer }) => writer)).size).toBe(writers)
  expect(child.acknowledgedAfterError).toBe(0)
  counts.rejected += child.errors.length
  return child
}

test.runIf(skipUnless('failing syncs', canTrace, 'needs strace, and leave to trace'))(
  'a failed sync acknowledges no write, and no acknowledged write is lost',
  async () => {
    using on = place()
    const expected = new Expected()
    for (let round = 1; round <= rounds; round++) {
      const plan = {
        ...{ directory: on.directory, seed, round, writers, window: 1, syncShare: 1, writes: 0 },
        options: { durability: 'interval', memtableBytes: [64 << 10, 1 << 20][below(2)] as number } as const
      }
      const child = await failing(plan)
      // Writes again after the restart, without a check before the power cut.
      const after = { ...plan, firstWriter: writers, writers: 4 }
      const more = new WritingProcess(after)
      await more.listen(() => {
        if (more.acknowledged >= 20) more.kill()
      })
      expect([more.said, more.errors]).toEqual([['opening', 'open'], []])
      on.cut()
      await using db = await open(on.directory)
      expect(await expected.look(db, 'durable', child, more)).toEqual([])
      counts.acknowledged += more.acknowledged
      await db.close()
    }
    console.log(`failing syncs: ${JSON.stringify(counts)}`)
    report('failing syncs', { ...counts })
  }
)
