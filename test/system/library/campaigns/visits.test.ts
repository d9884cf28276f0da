// Short visits that end in power cuts, kills, failed calls and full disks, at each call of the disk and at random ones.
import { constants } from 'node:os'
import { beforeAll, expect, test } from 'vitest'
import native from '#native'
import { Database } from '../../../../lib/database/database.ts'
import { tokenAt } from '../../../../lib/engine/tree/lineage.ts'
import type { OpenOptions } from '../../../../lib/index.ts'
import { filesOf, Machine, machineWith, useMachineTime } from '../../../lib/support/machine.ts'
import { campaign, seedOf } from '../../../support/campaign.ts'
import { sizeInCi } from '../../../support/ci-size.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'

beforeAll(useMachineTime)

const visitsPerRun = campaign('faults in visits', { short: 100, long: 5000, instrumented: 40 })
const callsPerStep = campaign('calls between the faults of a visit', { short: 5, long: 1, instrumented: 15 })
/** A visit after a power cut has thousands of calls. */
const stepAfter = (call: number): number => callsPerStep + sizeInCi(Math.floor(call / 10), 0)
const { EIO, ENOSPC } = constants.errno
const ends = ['power cut', 'kill', 'failed call', 'full disk', 'failed call, then a power cut'] as const
type End = (typeof ends)[number]

interface Plan {
  readonly end: End
  /** The call of the disk at which the fault begins. */
  readonly atCall: number
  readonly valueBytes: readonly number[]
  readonly syncs: boolean
  readonly crashSeed: number
}

/** Each write stores its number in two keys. So a database has a prefix of the writes if these agree. */
class Visits {
  machine = new Machine(1)
  resumed = 0
  readonly #options: OpenOptions
  #started = 0
  /** The last write that survives a kill, and the last one that survives a power cut, with a token that names it. */
  #acknowledged = 0
  #durable = 0
  #token: string | undefined

  constructor(options: OpenOptions) {
    this.#options = options
  }

  /** Returns whether the fault has come before the visit had ended. */
  async run({ end, atCall, valueBytes, syncs, crashSeed }: Plan): Promise<boolean> {
    const { fs } = this.machine
    const forever = !end.startsWith('failed call')
    native.memoryFaults(fs, { atCall, forever, errno: end === 'full disk' ? ENOSPC : EIO, shortWrite: true })
    const db = await this.machine.run(this.machine.open(this.#options)).catch(() => undefined)
    if (db !== undefined) {
      const writing = this.#write(db, valueBytes, syncs).catch(() => false)
      const isWritten = await this.machine.run(writing)
      const isClosed = await this.machine.run(
        db.close().then(
          () => db.health !== 'poisoned',
          () => false
        )
      )
      // After a fault, `close` may leave a sync out.
      if (isWritten && isClosed && native.memoryCalls(fs) < atCall) this.#durable = this.#acknowledged
    }
    const hasFailed = native.memoryCalls(fs) >= atCall
    native.memoryFaults(fs, null)
    if (end.includes('power cut')) {
      native.memoryCrash(fs, crashSeed)
      this.#acknowledged = this.#durable
    } else if (end === 'kill') native.memoryKill(fs)
    return hasFailed
  }

  async #write(db: Database, valueBytes: readonly number[], sync: boolean): Promise<boolean> {
    const { recovered, history } = Database.componentsOf(db)
    if (recovered.isResumed) this.resumed++
    await this.#checkPrefix(db)
    for (const bytes of valueBytes) {
      const number = ++this.#started
      const puts = ['first', 'second'].map((key) => ({ type: 'put' as const, key, value: `${number}`.padEnd(bytes) }))
      await db.batch(puts, { sync })
      this.#acknowledged = number
      if (!sync) continue
      this.#durable = number
      this.#token = tokenAt(history.lineage, db.stats().log.lastSequence)
    }
    return true
  }

  readonly problems: string[] = []

  // What a visit has read must stay, because it is on disk by then.
  async #checkPrefix(db: Database): Promise<void> {
    const [first, second] = (await db.getMany(['first', 'second'])).map((text) => Number(text ?? 0))
    if (first !== second || (first as number) < this.#acknowledged)
      this.problems.push(`It has the writes ${first} and ${second}, and ${this.#acknowledged} was acknowledged.`)
    this.#durable = this.#acknowledged = first as number
  }

  async check(): Promise<void> {
    const db = await this.machine.run(this.machine.open(this.#options))
    await this.machine.run(this.#checkPrefix(db))
    const { history } = Database.componentsOf(db)
    const sequence = Number(this.#token?.split(/\D/).at(-1))
    if (this.#token !== undefined) expect(tokenAt(history.lineage, sequence)).toBe(this.#token)
    await this.machine.run(db.close())
    expect(this.problems).toEqual([])
    expect(await this.machine.run(this.machine.verify())).toMatchObject({ ok: true })
  }

  /** Goes on in a copy of the directory. */
  async moveToCopy(): Promise<void> {
    const copy = machineWith(await filesOf(this.machine))
    this.machine.release()
    this.machine = copy
  }
}

test.each(ends)('a %s at any call of a visit loses nothing', async (end) => {
  for (const valueBytes of [[], [10], [30_000]]) {
    const visits = new Visits({})
    const plan = { end, valueBytes, syncs: true, crashSeed: 0 }
    for (let atCall = 1, hasFailed = true; hasFailed; atCall += stepAfter(atCall)) {
      await visits.run({ ...plan, valueBytes: [10], atCall: 1e9 })
      hasFailed = await visits.run({ ...plan, atCall, syncs: atCall % 2 === 0, crashSeed: atCall })
      await visits.check()
    }
    expect(visits.resumed).toBeGreaterThan(10 / callsPerStep)
    visits.machine.release()
  }
})

test.each([{}, { historyBytes: 100_000 }, { durability: 'os' } as const])(
  'faults in one visit after the other lose nothing, with %j',
  async (options) => {
    const { below } = drawsOf(randomOf(seedOf('faults in visits')))
    const visits = new Visits(options)
    for (let i = 0; i < visitsPerRun; i++) {
      await visits.run({
        end: ends[below(ends.length)] as End,
        atCall: 1 + below(below(2) === 0 ? 70 : 400),
        valueBytes: Array.from({ length: below(3) }, () => 10 + below(below(8) === 0 ? 30_000 : 1_000)),
        syncs: below(2) === 0,
        crashSeed: below(1000)
      })
      if (below(10) === 0) await visits.check()
      if (below(25) === 0) await visits.moveToCopy()
    }
    await visits.check()
    expect(visits.resumed).toBeGreaterThan(visitsPerRun / 10)
    visits.machine.release()
  }
)
