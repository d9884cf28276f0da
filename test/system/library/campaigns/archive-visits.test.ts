// Short visits with an archive, which end in power cuts, kills, failed calls and full disks at random calls. The archive is
// a directory of the same disk, so the faults also hit the uploads.
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { constants } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { beforeAll, expect, test } from 'vitest'
import native from '#native'
import { withDisk } from '../../../../lib/backup/copies/environment.ts'
import { Database } from '../../../../lib/database/database.ts'
import { openIn } from '../../../../lib/database/open.ts'
import type { Disk } from '../../../../lib/disk/fs.ts'
import { type OpenOptions, open, restore } from '../../../../lib/index.ts'
import { directory, Machine, machineKey, useMachineTime } from '../../../lib/support/machine.ts'
import { campaign, meetsRareEvents, seedOf } from '../../../support/campaign.ts'
import { scratch } from '../../../support/directory.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'

beforeAll(useMachineTime)

const size = campaign('faults in visits with an archive', {
  short: { runs: 2, visits: 50 },
  long: { runs: 30, visits: 100 },
  instrumented: { runs: 1, visits: 30 }
})
const { EIO, ENOSPC } = constants.errno
const ends = ['power cut', 'kill', 'failed call', 'full disk', 'failed call, then a power cut'] as const
const conflict = { code: 'VARVE_ARCHIVE_CONFLICT' }

interface Fault {
  readonly end: (typeof ends)[number]
  /** The call of the disk at which the fault begins. */
  readonly atCall: number
  readonly crashSeed: number
}

const counts = { silent: 0, faults: 0, restores: 0, oldCopies: 0 }
const keysUpTo = (count: number): string[] => Array.from({ length: count }, (_, at) => `${at}`.padStart(6, '0'))

/** Each write adds the key that follows the last one. So the number of keys tells the state. */
class ArchivedVisits {
  readonly machine = new Machine(1)
  /** On the real disk this directory stays empty. */
  readonly #archive = scratch()
  readonly #options: OpenOptions
  #path = directory
  /** The directories that were left for a copy, each with the most keys that it may have. */
  readonly #left = new Map<string, number>()
  #errors: (Error & { code?: string })[] = []
  /** The most keys that the database may have, and the fewest that a restore may have. */
  #started = 0
  #archived = 0

  constructor(options: OpenOptions) {
    this.#options = options
  }

  #open(path: string): Promise<Database> {
    const archive = { url: pathToFileURL(this.#archive).href }
    const events = { 'archive-error': ({ error }: { error: Error }) => void this.#errors.push(error) }
    const options = { clock: () => 1_700_000_000_000, ...machineKey, ...this.#options, archive, events }
    this.#errors = []
    return openIn<string, string>(path, options, this.machine.environment)
  }

  #withDisk<Result>(use: (disk: Disk) => Promise<Result>): Promise<Result> {
    return this.machine.run(withDisk(use, this.machine.environment))
  }

  /** A creation with the option would look for the archive on the real disk. */
  async create(): Promise<void> {
    const db = await this.machine.run(this.machine.open(this.#options))
    await this.machine.run(db.close())
  }

  async visit(valueBytes: readonly number[], sync: boolean, fault?: Fault): Promise<void> {
    const { fs } = this.machine
    const { end, atCall = Number.MAX_SAFE_INTEGER, crashSeed = 0 } = fault ?? {}
    const forever = end?.startsWith('failed call') === false
    if (fault) native.memoryFaults(fs, { atCall, forever, errno: end === 'full disk' ? ENOSPC : EIO, shortWrite: true })
    const [outcome] = await this.machine.run(Promise.allSettled([this.#work(valueBytes, sync)]))
    const hasFailed = native.memoryCalls(fs) >= atCall
    native.memoryFaults(fs, null)
    expect(this.#errors.filter(({ code }) => code === conflict.code)).toEqual([])
    if (outcome.status === 'rejected' && (!hasFailed || outcome.reason.code === conflict.code)) throw outcome.reason
    if (outcome.status === 'fulfilled') {
      expect(outcome.value).toBeGreaterThanOrEqual(this.#archived)
      // A close that resolves without an event promises the upload, also after a fault.
      if (!hasFailed || this.#errors.length === 0) this.#archived = outcome.value
    }
    if (hasFailed) counts.faults++
    if (end?.includes('power cut')) native.memoryCrash(fs, crashSeed)
    else if (end === 'kill') native.memoryKill(fs)
  }

  /** Resolves to the number of keys at the end. */
  async #work(valueBytes: readonly number[], sync: boolean): Promise<number> {
    const db = await this.#open(this.#path)
    let count: number
    try {
      count = await db.count()
      for (const bytes of valueBytes) {
        this.#started = ++count
        await db.put(keysUpTo(count).at(-1) as string, 'v'.repeat(bytes), { sync })
      }
    } finally {
      await db.close()
    }
    if (db.health === 'poisoned') throw new Error('The database was poisoned.')
    if (!Database.componentsOf(db).activation.isActive) counts.silent++
    return count
  }

  /** Goes on in a copy of the directory, which has another path. */
  async moveToCopy(): Promise<void> {
    const copy = `${directory}-${this.#left.size}`
    await this.#withDisk(async (disk) => {
      await disk.makeDirectory(copy)
      for (const name of await disk.list(this.#path))
        await disk.writeFile(`${copy}/${name}`, native.memoryDump(this.machine.fs, `${this.#path}/${name}`))
      for (const path of [copy, '/']) await disk.syncDirectory(path)
    })
    this.#left.set(this.#path, this.#started)
    this.#path = copy
  }

  /** A directory that lacks writes of the archive gets no write acknowledged. */
  async writeToOldCopy(): Promise<void> {
    const [path] = [...this.#left].findLast(([, count]) => count < this.#archived) ?? []
    if (path === undefined) return
    const db = await this.machine.run(this.#open(path))
    await expect(this.machine.run(db.put('of an old copy', 'v'))).rejects.toMatchObject(conflict)
    await this.machine.run(db.close())
    counts.oldCopies++
  }

  async checkRestore(): Promise<void> {
    if (this.#archived === 0) return
    const [archive, restored] = [scratch(), scratch()]
    await this.#withDisk((disk) => this.#export(disk, this.#archive, archive))
    await restore(archive, restored, machineKey.encryptionKey ? { storageKey: machineKey.encryptionKey } : {})
    const db = await open(restored, { ...machineKey, readOnly: true })
    const keys = await db.keys().all()
    await db.close()
    expect(keys).toEqual(keysUpTo(Math.max(keys.length, this.#archived)))
    for (const path of [archive, restored]) rmSync(path, { recursive: true })
    counts.restores++
  }

  /** Copies a folder of the machine to the real disk. */
  async #export(disk: Disk, from: string, to: string): Promise<void> {
    mkdirSync(to, { recursive: true })
    for (const name of await disk.list(from)) {
      const path = join(from, name)
      if ((await disk.stat(path)).isDirectory) await this.#export(disk, path, join(to, name))
      else writeFileSync(join(to, name), native.memoryDump(this.machine.fs, path))
    }
  }
}

test('a restore has all that a visit has read or written before a clean close', async () => {
  const { below } = drawsOf(randomOf(seedOf('faults in visits with an archive')))
  for (let run = 0; run < size.runs; run++) {
    const visits = new ArchivedVisits(run % 2 === 0 ? {} : { durability: 'os', memtableBytes: 64 << 10 })
    await visits.create()
    for (let i = 0; i < size.visits; i++) {
      const valueBytes = Array.from({ length: below(3) }, () => 10 + below(below(8) === 0 ? 30_000 : 1_000))
      const end = ends[below(ends.length)] as Fault['end']
      const fault = { end, atCall: 1 + below(below(2) === 0 ? 100 : 400), crashSeed: below(1000) }
      await visits.visit(valueBytes, below(2) === 0, below(4) === 0 ? undefined : fault)
      // A visit that only reads has to upload what a fault has left.
      if (below(4) === 0) await visits.visit([], false)
      if (below(5) === 0) await visits.checkRestore()
      if (below(15) === 0) await visits.moveToCopy()
      if (below(15) === 0) await visits.writeToOldCopy()
    }
    await visits.visit([10], false)
    await visits.checkRestore()
    visits.machine.release()
  }
  if (meetsRareEvents) expect(Object.values(counts)).not.toContain(0)
})
