// RemoteAdmin: sends the calls that concern the files of a shared database to its owner, as tasks.

import type native from '#native'
import type { Backup } from '../../backup/copies/backup.ts'
import type { CopySource, SourcePin } from '../../backup/copies/source.ts'
import { noop } from '../../base/empty.ts'
import type { HealthState, Ownership } from '../../base/events.ts'
import { textOf } from '../../base/key-text.ts'
import type { Components } from '../../components/components.ts'
import { LocalAdmin } from '../../components/local-admin.ts'
import type { Admin, CompactedSpan } from '../../components/open-mode.ts'
import type { Stats } from '../../components/stats.ts'
import { readManifest } from '../../engine/tree/manifest.ts'
import type { CopyPinState } from '../../engine/tree/version-pins.ts'
import type { KnownSpace } from '../../engine/write/spaces/spaces.ts'
import type { CompressionName } from '../../options/options.ts'
import type { Task } from './messages.ts'
import type { Outbox } from './outbox.ts'

/** What this file needs of SharingProcess. */
interface AdminContext {
  readonly outbox: Outbox
  readonly ownership: Ownership
  readonly owned: Components | undefined
  ask(task: Task): Promise<Buffer>
  checkView(): void
}

export class RemoteAdmin implements Admin {
  readonly #components: Components
  readonly #directory: string
  readonly #local: LocalAdmin
  readonly #process: AdminContext
  readonly #compressions = new WeakMap<KnownSpace, CompressionName>()
  #ownerStats: Stats | undefined
  #nextCopy = 0

  constructor(components: Components, process: AdminContext) {
    this.#components = components
    this.#directory = components.directory
    this.#local = new LocalAdmin(components)
    this.#process = process
  }

  noteOwnerStats(stats: Stats): void {
    this.#ownerStats = stats
  }

  async dropSpace(name: unknown, sync: boolean): Promise<void> {
    // The objects of a space notice the drop only if the mirror has seen the space.
    this.#process.checkView()
    await this.#local.dropSpace(name, sync)
    this.#process.checkView()
  }

  #askAfterWrites(task: Task): Promise<Buffer> {
    const ask = (): Promise<Buffer> => this.#process.ask(task)
    return this.#components.spaces.blocked.beforeFlush()?.then(ask) ?? ask()
  }

  async flush(): Promise<void> {
    await this.#askAfterWrites({ type: 'flush' })
  }

  async flushArchive(): Promise<void> {
    await this.#askAfterWrites({ type: 'flushArchive' })
  }

  backupToArchive(incremental: boolean): Promise<Backup> {
    return this.#askForBase({ type: 'backupToArchive', incremental })
  }

  takeOverArchive(): Promise<Backup> {
    return this.#askForBase({ type: 'takeOverArchive' })
  }

  async #askForBase(task: Task): Promise<Backup> {
    return JSON.parse((await this.#askAfterWrites(task)).toString())
  }

  async drain(): Promise<void> {
    await this.#process.ask({ type: 'drain' })
  }

  async resume(): Promise<void> {
    await this.#process.ask({ type: 'resume' })
  }

  async compact({ first, last }: CompactedSpan): Promise<void> {
    await this.#process.ask({ type: 'compact', first: textOf(first), last: textOf(last) })
  }

  setCompression(space: KnownSpace, compression: CompressionName): void {
    if (this.#compressions.get(space) === compression) return
    this.#compressions.set(space, compression)
    this.#process
      .ask({ type: 'compress', space: space.name, compression })
      .catch(() => this.#compressions.delete(space))
  }

  /** Runs a checkpoint or backup in this process, with its rights and credentials. The owner keeps the tables. */
  async copy<Result>(work: (source: CopySource) => Promise<Result>): Promise<Result> {
    // The owner flushes before it pins.
    const remote = { flush: async () => {}, pin: () => this.#pin(), requestCount: undefined }
    return await this.#local.copy((source) => work({ ...source, ...remote }))
  }

  async #pin(): Promise<SourcePin> {
    const copy = this.#nextCopy++
    const unpin = (): void => void this.#process.ask({ type: 'unpin', copy }).catch(noop)
    try {
      const manifest = await this.#askAfterWrites({ type: 'pin', copy })
      return { version: readManifest(this.#directory, manifest).version, unpin, ...this.#followPin(copy) }
    } catch (error) {
      // An owner that has paused still pins when it continues.
      unpin()
      throw error
    }
  }

  // The copy waits for the owner only if it lacks a file, so a busy or paused owner neither slows nor ends it.
  #followPin(copy: number): Pick<SourcePin, 'release' | 'state'> {
    const { ownership } = this.#process
    const released = new Set<number>()
    let known: CopyPinState = { replaced: [], hasGivenWay: false }
    let telling = Promise.resolve()
    let isQueued = false
    const exchange = async (): Promise<CopyPinState> => {
      const tables = [...released]
      const answer = await this.#process.ask({ type: 'release', copy, tables })
      for (const number of tables) released.delete(number)
      const hasGivenWay = ownership !== this.#process.ownership
      known = answer.length > 0 ? JSON.parse(answer.toString()) : { replaced: [], hasGivenWay }
      return known
    }
    const release = (number: number): void => {
      released.add(number)
      if (isQueued) return
      isQueued = true
      telling = telling.then(() => {
        isQueued = false
        return exchange().then(noop, noop)
      })
    }
    return { release, state: (isFileMissing) => (isFileMissing ? exchange() : known) }
  }

  get health(): HealthState {
    return this.#process.owned?.admin.health ?? (this.#ownerStats ?? this.#local).health
  }

  /** The reads and transactions are those of this process, and the rest is the owner's. */
  stats(): Stats {
    const { owned } = this.#process
    if (owned === undefined) this.#process.outbox.wake()
    const local = this.#local.stats()
    const owner = owned?.admin.stats() ?? structuredClone(this.#ownerStats) ?? local
    const { reads, levels, values, spaces, transactions, snapshots, iterators, encryption } = local
    const { walBytesAppended, walSyncs } = owner.reads
    const own = { reads: { ...reads, walBytesAppended, walSyncs }, transactions, snapshots, iterators }
    const shared = { ...this.#process.ownership, isOwner: owned !== undefined }
    const { damage } = local
    return { ...owner, ...own, ...(damage !== undefined && { damage }), levels, values, spaces, encryption, shared }
  }

  logState(): native.LogState {
    const { lastIndex, lastSequence, term, syncedIndex } = this.stats().log
    return { ...this.#local.logState(), index: lastIndex, sequence: lastSequence, term, syncedIndex }
  }
}
