// KeyUsage: notes which keys the commands use. With an evicting policy it passes the uses to the evictor. Otherwise they
// serve only OBJECT IDLETIME, and a small table of times is enough.
import { keyHash, noop, tableHash } from '../../../lib/internal/base.ts'
import type { Workspace } from '../../../lib/internal/workspace.ts'
import { type Arguments, argument, keysOf, oneKey } from '../../base/protocol/description.ts'
import type { Entry, Store } from '../store/store.ts'
import { hashOf } from './eviction/eviction.ts'
import type { AnsweredBurst, ObservedClient, ObservedKeyspace, ObservedRequest, Observer } from './observers.ts'
import type { Quota } from './quota.ts'

const cellBits = 16
const cellShift = 30 - cellBits
/** Redis reports longer values as `raw` in any case. */
export const embeddedBytesMax = 44
const longArgumentsMin = 1_000
const editedMax = 1_000
const editedKeyBytesMax = 1_024

const deferredMax = 100_000

/** The uses of a script or transaction, by `nameOf`, that count only when it cannot be repeated any more. */
interface Deferred {
  readonly scriptRun: number
  readonly uses: Map<string, readonly [key: Uint8Array, database: number]>
}

const nameOf = (key: Uint8Array, { database }: ObservedKeyspace): string =>
  `${database} ${Buffer.from(key).toString('latin1')}`

export class KeyUsage implements Observer {
  readonly #nowMs: () => number
  readonly #quota: Quota
  readonly #library: Store['library']
  readonly #startedMs: number
  /** All times are seconds since the start. */
  readonly #accessed = new Uint32Array(2 ** cellBits)
  #now = 0
  #allAccessed = 0
  #isAsked = false
  /** The short values that APPEND and SETRANGE made last, by key. */
  readonly #edited = new Map<string, string>()
  /** For each workspace, the keys whose notes its rollback restores. */
  readonly #undoneNames = new WeakMap<object, Set<string>>()
  /** When they were executed last. */
  readonly #longRequests = new WeakMap<Arguments, number>()

  /** Only a run that has asked for an idle time defers its uses. Its repetition would otherwise find them. */
  #deferred: WeakMap<ObservedKeyspace, Deferred> | undefined

  constructor(nowMs: () => number, quota: Quota, library?: Store['library']) {
    this.#library = library
    this.#nowMs = nowMs
    this.#quota = quota
    this.#startedMs = nowMs()
  }

  tick(): void {
    this.#now = Math.max(this.#now, Math.round((this.#nowMs() - this.#startedMs) / 1_000))
    if (this.#quota.eviction !== undefined) this.#allAccessed = this.#now
  }

  executing({ command, args }: ObservedRequest, db: ObservedKeyspace): void {
    if (db.isRepeated || !command.touchesKeys || (db.caller.isNoTouch && command.name !== 'TOUCH')) return
    if (this.#quota.eviction !== undefined && overwrites.has(command.name)) return
    if (command.keys === oneKey && command.keysIn === undefined) this.#access(argument(args, 0), db)
    else if (!this.#isRepeated(args)) for (const key of keysOf(command, args)) this.#access(key, db)
  }

  /** Notes the read of a value whose key the command does not name, or that `executing` has left out. */
  noteRead(key: Uint8Array, db: ObservedKeyspace): void {
    if (!db.isRepeated && !db.caller.isNoTouch) this.#access(key, db)
  }

  /** On the database of a program, that includes the caches of the library. */
  #evictorsOf(database: number): { touch(hash: number): void } | undefined {
    return this.#library?.usageIn(database) ?? this.#quota.eviction
  }

  /** A long request takes up to three attempts, each of which would visit all its keys. */
  #isRepeated(args: Arguments): boolean {
    if (args.length < longArgumentsMin) return false
    const isRepeated = this.#longRequests.get(args) === this.#now
    this.#longRequests.set(args, this.#now)
    return isRepeated
  }

  #access(key: Uint8Array, db: ObservedKeyspace): void {
    const deferred = this.#deferred?.get(db)
    if (deferred?.scriptRun === db.scriptRun && deferred.uses.size < deferredMax)
      deferred.uses.set(nameOf(key, db), [key, db.database])
    else this.#touch(key, db.database, db)
  }

  #deferredOf(db: ObservedKeyspace): Deferred {
    this.#deferred ??= new WeakMap()
    const known = this.#deferred.get(db)
    if (known?.scriptRun === db.scriptRun) return known
    const deferred: Deferred = { scriptRun: db.scriptRun, uses: new Map() }
    this.#deferred.set(db, deferred)
    db.afterWrite(() => {
      for (const [key, database] of deferred.uses.values()) this.#touch(key, database, db)
    })
    return deferred
  }

  #touch(key: Uint8Array, database: number, db: ObservedKeyspace): void {
    this.#evictorsOf(database)?.touch(hashOf(key))
    if (this.#quota.eviction === undefined) this.#accessed[db.tableHashOf(key) >>> cellShift] = this.#now
  }

  /** Notes a read of an I/O thread, by the `keyHash` and the `tableHash` of its key. */
  noteHashes(ofKey: number, ofTable: number): void {
    const { eviction } = this.#quota
    if (eviction === undefined) this.#accessed[ofTable >>> cellShift] = this.#now
    else eviction.touch(ofKey)
  }

  answeredBurst({ burst: { name, source, spans, from }, count }: AnsweredBurst, client: ObservedClient): void {
    if (client.isNoTouch) return
    const evictors = name === 'GET' ? this.#evictorsOf(client.database) : undefined
    for (let at = 2 * from; evictors !== undefined && at < 2 * (from + count); at += 2) {
      const start = spans[at] as number
      evictors.touch(keyHash(source, start, start + (spans[at + 1] as number)))
    }
    if (this.#quota.eviction !== undefined) return
    if (count > 1 && !this.#isAsked) {
      this.#allAccessed = this.#now
      return
    }
    const step = name === 'GET' ? 2 : 4
    for (let at = step * from; at < step * (from + count); at += step) {
      this.#accessed[cellOf(source, spans[at] as number, spans[at + 1] as number)] = this.#now
    }
  }

  /** Undefined unless the policy is by frequency. */
  frequency(key: Uint8Array, { sequence }: Entry): number | undefined {
    const { eviction } = this.#quota
    return eviction?.countsFrequency ? eviction.evictor.usage.frequency(hashOf(key), sequence) : undefined
  }

  /** Sets the figure that the policy uses. REQUIRES: the write of the key is applied. */
  restore(key: Uint8Array, idleSeconds: number | undefined, frequency: number | undefined): void {
    const { eviction } = this.#quota
    if (eviction?.countsFrequency) {
      if (frequency !== undefined) eviction.evictor.usage.setFrequency(hashOf(key), frequency)
    } else if (idleSeconds !== undefined) eviction?.evictor.usage.setIdle(hashOf(key), 1_000 * idleSeconds)
  }

  /** Undefined if the policy is by frequency. `within` is the script or transaction that asks. */
  idleSeconds(key: Uint8Array, { sequence }: Entry, within?: ObservedKeyspace): number | undefined {
    const { eviction } = this.#quota
    if (eviction?.countsFrequency) return undefined
    if (within !== undefined && this.#deferredOf(within).uses.has(nameOf(key, within))) return 0
    if (eviction !== undefined) return Math.floor(eviction.evictor.usage.idleMs(hashOf(key), sequence) / 1_000)
    this.#isAsked = true
    return this.#now - Math.max(this.#allAccessed, this.#accessed[cellOf(key, 0, key.length)] as number)
  }

  /** `within` is the workspace of a script or transaction, whose repetition must find the notes as they were before it. */
  noteEdited(key: Buffer, value: Buffer, within?: Pick<Workspace, 'afterWrite'>): void {
    if (value.length > embeddedBytesMax || key.length > editedKeyBytesMax) return
    const name = key.toString('latin1')
    if (within !== undefined) this.#planUndo(name, within)
    this.#setEdited(name, value.toString('latin1'))
  }

  #planUndo(name: string, workspace: Pick<Workspace, 'afterWrite'>): void {
    const names = this.#undoneNames.get(workspace) ?? new Set<string>()
    if (names.has(name) || names.size === editedMax) return
    this.#undoneNames.set(workspace, names.add(name))
    const before = this.#edited.get(name)
    workspace.afterWrite(noop, () => {
      names.delete(name)
      if (before === undefined) this.#edited.delete(name)
      else this.#setEdited(name, before)
    })
  }

  #setEdited(name: string, value: string): void {
    if (this.#edited.size === editedMax) this.#edited.clear()
    this.#edited.set(name, value)
  }

  isEdited(key: Buffer, value: Uint8Array): boolean {
    const edited = this.#edited.get(key.toString('latin1'))
    return edited !== undefined && Buffer.from(edited, 'latin1').equals(value)
  }
}

/** These read no value, and the evictor sees their writes by itself. */
const overwrites = new Set(['SET', 'SETEX', 'PSETEX', 'MSET', 'MSETEX', 'RESTORE', 'DEL', 'UNLINK', 'APPLY'])

const cellOf = (bytes: Uint8Array, start: number, length: number): number =>
  tableHash(bytes, start, start + length) >>> cellShift
