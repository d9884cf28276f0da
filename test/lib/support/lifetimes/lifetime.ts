// Lifetime: runs one cell, and measures it. bounds.ts judges the figures.
//
// 1. The program puts its data. On the disk `full` it puts until that is refused, removes between an eighth and a
//    fifth, and puts again.
// 2. Each period removes a generation and puts one, so the live data keeps its size.
// 3. The load ends in its own way. The first scans follow, which also compare the content with the model.
// 4. The program puts once more.
//
// It never calls `compact`, `flush`, `drain` or `resume`. It only repeats a step that was refused.
import type { Cell, Removal } from './cells.ts'
import { removedCollections } from './collections.ts'
import type { DataSet } from './data-set.ts'
import { restMs, rhythms } from './loads.ts'
import { deletedEntries, deletedRanges, expiringEntries, overwrittenEntries } from './plain-entries.ts'
import {
  entryBytes,
  generationEntries,
  liveGenerations,
  oldestCount,
  periodSteps,
  serialsFrom,
  stepEntries
} from './scale.ts'
import { Site } from './site.ts'
import { isDiskFull } from './small-disk.ts'
import { droppedSpaces } from './spaces.ts'
import { trimmedStreams } from './streams.ts'

export interface Figures {
  /** The largest size of the files after a step, over the live data. */
  peakFiles: number
  /** The size of the files at the end of the load, over the live data. */
  endFiles: number
  /** The bytes that flushes and compactions have written since the first removal, for each byte put. */
  written: number
  /** The entries that the scans of all data have visited, for each result. Lists and streams are read without scans. */
  scanned: number
  /** The same for the short scan from the oldest end. */
  scannedOldest: number
  /** How many steps were refused, apart from those that ended the filling of a full disk. */
  refusals: number
  /** The disk over the data with which it became full; only for the disk `full`. */
  fullAt: number
  /** How often background work has failed for lack of space. It has no bound, but may explain a refusal. */
  outOfSpace: number
}

export interface Outcome {
  /** A cell that has ended early lacks some of them. */
  readonly figures: Partial<Figures>
  /** What is wrong whatever the bounds are. */
  readonly faults: readonly string[]
}

const dataSets: Record<Removal, (site: Site) => DataSet> = {
  del: deletedEntries,
  range: deletedRanges,
  space: droppedSpaces,
  ttl: expiringEntries,
  overwrite: overwrittenEntries,
  collection: removedCollections,
  stream: trimmedStreams
}

/** A database that frees nothing ends with 2.5 times its data. A full disk shows that at once. */
const periodsOf = ({ disk }: Cell): number => (disk === 'full' ? 12 : 24)
/** A disk counts as full when it has refused puts for this long, because a merge may still return some room. */
const fullMs = 5_000

/** Puts stay refused, so the cell cannot go on. */
class Stuck extends Error {}

class Lifetime {
  readonly figures: Partial<Figures> = {}
  readonly faults: string[] = []
  readonly #site: Site
  readonly #data: DataSet
  #serial = 0
  #removedGenerations = 0
  #steps = 0
  #refusals = 0

  constructor(site: Site) {
    this.#site = site
    this.#data = dataSets[site.cell.removal](site)
  }

  async run(): Promise<void> {
    const site = this.#site
    try {
      if (site.cell.disk === 'full') await this.#fillAndMakeRoom()
      else await this.#put(liveGenerations * periodSteps)
      await this.#replaceData()
      await this.#scan()
      await this.#put(1)
    } catch (error) {
      // Only puts may be refused. A removal, an `open` and a `close` have to work on a full disk.
      this.faults.push(error instanceof Stuck ? error.message : `a call has failed: ${(error as Error).stack}`)
      if (error instanceof Stuck) this.faults.push(...(await site.machine.run(this.#data.compare())))
    }
    this.figures.refusals = this.#refusals
    this.figures.outOfSpace = site.outOfSpace
    this.faults.push(...site.errors)
  }

  get #batchSteps(): number {
    return rhythms[this.#site.cell.load].batchSteps ?? 1
  }

  get #liveEntries(): number {
    return this.#serial - this.#removedGenerations * generationEntries
  }

  async #fillAndMakeRoom(): Promise<void> {
    while (await this.#tryStep(fullMs));
    this.#refusals = 0
    this.figures.fullAt = this.#site.diskBytes / (this.#serial * entryBytes)
    const { makeRoom, remove } = this.#data
    while (this.#liveEntries > (7 / 8) * this.#serial) await this.#remove(makeRoom ?? remove)
    await this.#put(1)
  }

  async #replaceData(): Promise<void> {
    const site = this.#site
    const liveBytes = this.#liveEntries * entryBytes
    const before = { serial: this.#serial, writtenBytes: site.writtenBytes }
    try {
      for (let period = 0; period < periodsOf(site.cell); period++) {
        await this.#remove(this.#data.remove)
        await this.#put(periodSteps)
      }
      await rhythms[site.cell.load].afterAll(site)
      this.figures.endFiles = site.files.bytes / liveBytes
      this.figures.written = (site.writtenBytes - before.writtenBytes) / ((this.#serial - before.serial) * entryBytes)
    } finally {
      this.figures.peakFiles = site.files.bytesMax / liveBytes
    }
  }

  // A scan remembers the deleted entries that it has passed, and later ones skip them. So no scan precedes these two,
  // and the visits of the short one also count for the long one.
  async #scan(): Promise<void> {
    const { cell, machine, session } = this.#site
    const { scanOldest, compare } = this.#data
    const visits = (): number => session.db.stats().reads.entriesScanned
    const before = visits()
    if (scanOldest !== undefined) {
      await machine.run(scanOldest(oldestCount))
      this.figures.scannedOldest = (visits() - before) / oldestCount
    }
    this.faults.push(...(await machine.run(compare())))
    this.figures.scanned = (visits() - before) / (this.#liveEntries * (cell.variant === 'index' ? 2 : 1))
  }

  async #remove(remove: DataSet['remove']): Promise<void> {
    await this.#site.machine.run(remove(this.#removedGenerations))
    this.#removedGenerations++
  }

  async #put(steps: number): Promise<void> {
    for (let step = 0; step < steps; step += this.#batchSteps) {
      if (await this.#tryStep(restMs)) continue
      const sizes = `${this.#site.files.bytes} bytes of files for ${this.#liveEntries * entryBytes} of data`
      throw new Stuck(`puts stay refused after ${this.#removedGenerations} removed generations, with ${sizes}`)
    }
  }

  /** Repeats a step until it is accepted. Returns false if it is still refused after so much time. */
  async #tryStep(patienceMs: number): Promise<boolean> {
    const site = this.#site
    for (const endMs = site.elapsedMs + patienceMs; ; this.#refusals++) {
      const put = this.#data.put(serialsFrom(this.#serial, this.#batchSteps * stepEntries))
      const isAccepted = await site.machine.run(put).then(
        () => true,
        (error) => (isDiskFull(error) ? false : Promise.reject(error))
      )
      if (isAccepted) this.#serial += this.#batchSteps * stepEntries
      else if (site.elapsedMs >= endMs) return false
      await rhythms[site.cell.load].afterStep(site, ++this.#steps)
      if (isAccepted) return true
    }
  }
}

export async function live(cell: Cell): Promise<Outcome> {
  await using site = new Site(cell)
  await site.create()
  const lifetime = new Lifetime(site)
  await lifetime.run()
  return lifetime
}
