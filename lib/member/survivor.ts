// Survivor: the storage of a stopped member whose group cannot say which entries are committed. Its whole log counts,
// because any entry in it may have been acknowledged.

import type { Components } from '../components/components.ts'
import { openComponents } from '../database/open.ts'
import { parseName } from '../disk/files.ts'
import type { LogEntry } from '../engine/log/entry.ts'
import { continuing, lineageOf, skipped } from '../engine/tree/lineage.ts'
import { fileBytesOf } from '../engine/tree/version.ts'
import { realEnvironment } from '../options/options.ts'
import { Member, type MemberOptions } from './member.ts'

const readBytes = 1 << 20

export const isDatabaseFile = (name: string): boolean => !['foreign', 'lock'].includes(parseName(name).kind)

export const isTableFile = (name: string): boolean => parseName(name).kind === 'table'

export class Survivor {
  readonly member: Member
  readonly #components: Components

  private constructor(components: Components) {
    this.#components = components
    this.member = new Member(components)
  }

  /** @throws VarveError: the errors of `openMember` */
  static async open(path: string, options: MemberOptions = {}, environmentOf = realEnvironment): Promise<Survivor> {
    const fixed = { keyEncoding: 'buffer', valueEncoding: 'buffer', durability: 'os', createIfMissing: false } as const
    return new Survivor(await openComponents(path, { ...options, ...fixed }, environmentOf, 'member'))
  }

  /** The entries that are not applied, in batches of limited size. */
  *unapplied(): Generator<readonly LogEntry[], void> {
    const { log, applied } = this.member
    for (let next = applied.index + 1; ;) {
      const entries = log.read(next, readBytes) ?? []
      if (entries.length === 0) return
      next += entries.length
      yield entries
    }
  }

  /** Reads every byte of the tables. Rejects if one is damaged or missing. */
  async verify(onProgress: (done: number, total: number) => void): Promise<void> {
    const { member } = this
    if (member.damage !== undefined) throw member.damage
    const total = fileBytesOf(member.version.levels)
    let done = 0
    for await (const { fileBytes } of member.verifyTables()) {
      done += fileBytes
      onProgress(done, total)
    }
  }

  /** Moves the whole log into tables. Afterwards the directory must not return to its group. */
  async flushLog(): Promise<void> {
    // Flushes are retried without end. Here the first failure is reported instead.
    const failed = new Promise<never>((_, reject) => {
      this.#components.events.once('background-error', ({ error }: { readonly error: Error }) => reject(error))
    })
    await Promise.race([this.#applyAll(), failed])
  }

  async #applyAll(): Promise<void> {
    for (const entries of this.unapplied()) await this.member.apply(entries)
    await this.member.flush()
  }

  /**
   * Makes the directory the first member of another cluster, in one manifest edit. It must be closed afterwards. The new
   * cluster does not use the sequences of the writes that are lost.
   */
  async refound(clusterId: string, membership: unknown): Promise<void> {
    await this.flushLog()
    const { applied, identity } = this.member
    const flushed = skipped({ ...applied, membership }, this.#components.environment.random)
    const member = { clusterId, memberId: identity.memberId, sinceIndex: flushed.index }
    const { version } = this.#components.tree
    const lineage = continuing(version.lineage, lineageOf(version))
    await this.#components.installer.install({ add: [], remove: [], flushed, member, lineage }, [], [])
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.member.close()
  }
}
