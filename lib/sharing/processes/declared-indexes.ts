// DeclaredIndexes: the indexes that this process has declared on a shared database. The owner builds and maintains them.
// A declaration lasts through changes of the owner and through rebuilds, until this process drops or replaces it.
// Another process can only suspend it. One that differs from the stored index is tentative at first (owner-indexes.ts).

import { noop } from '../../base/empty.ts'
import { invalid, type VarveError } from '../../base/errors.ts'
import { isIoError } from '../../disk/retries.ts'
import { checkNotDropped, type KnownSpace } from '../../engine/write/spaces/spaces.ts'
import { hasMark, recordsNow } from '../../indexes/local/catalog.ts'
import { type Declarations, droppedIndexError, IndexedSpace } from '../../indexes/local/indexed-space.ts'
import { LiveIndex } from '../../indexes/local/live-index.ts'
import { agreesWithFunction, agreesWithIndex } from '../../indexes/local/sample.ts'
import { type IndexContext, IndexStore } from '../../indexes/local/store.ts'
import type { FieldDeclaration } from '../../indexes/model/declaration.ts'
import type { Definition } from '../../indexes/model/definition.ts'
import { type IndexRecord, isBuiltFor } from '../../indexes/model/records.ts'
import type { IndexClaim, IndexName, SentIndex, Task } from './messages.ts'
import type { Outbox } from './outbox.ts'

/** What this file needs of SharingProcess. */
interface DeclaringProcess {
  readonly isOwner: boolean
  /** The opens of the directory in this thread, the oldest first. This one is among them (thread-opens.ts). */
  readonly opens: readonly DeclaredIndexes[]
  readonly outbox: Pick<Outbox, 'isNeeded' | 'awaitUnlessBlocked'>
  ask(task: Task, keepsAlive?: boolean): Promise<unknown>
  announceFunctions(functions: SentIndex[], claims: IndexClaim[]): void
}

export const indexKey = ({ space, name }: IndexName): string => JSON.stringify([space, name])

export const otherKeysError = (name: string): VarveError =>
  invalid(
    `The function of the index '${name}' returns other keys here than in the process that owns the database. Give each variant of the function its own version.`
  )

/** The cause of these errors lies in another process, so it may pass. */
const transientCodes: readonly unknown[] = ['VARVE_CLOSED', 'VARVE_OWNER_ONLY', 'VARVE_OWNER_TIMEOUT']

interface OwnClaim {
  readonly space: KnownSpace
  readonly name: string
  /** undefined after a drop. */
  readonly live?: LiveIndex
}

function sentIndex({ space, definition }: LiveIndex): SentIndex {
  const { name, fingerprint, declaration, isUnique, version } = definition
  const ofFunction = { fields: undefined, unique: isUnique, ...(version === undefined ? {} : { version }) }
  const { fields, ...options } = (declaration as FieldDeclaration | undefined) ?? ofFunction
  return { space: space.name, name, fingerprint, fields, options }
}

export class DeclaredIndexes implements Declarations {
  readonly #context: IndexContext
  readonly #store: IndexStore
  readonly #process: DeclaringProcess
  readonly #live = new Map<string, LiveIndex>()
  /** The answered declarations and drops. The others reach the next owner as tasks, in order with the writes. */
  readonly #claims = new Map<string, OwnClaim>()
  /** For each index, the last declaration or drop while it is unanswered. */
  readonly #lastTasks = new Map<string, OwnClaim>()
  readonly #withOtherKeys = new WeakSet<LiveIndex>()
  /** The declarations that are not confirmed. Each new owner learns that from the claims. */
  readonly #tentative = new WeakSet<LiveIndex>()
  /** The declarations whose reads can go on without the owner's answer, so that their tasks keep no process alive. */
  readonly #readable = new WeakSet<LiveIndex>()

  constructor(context: IndexContext, process: DeclaringProcess) {
    this.#context = context
    this.#store = new IndexStore(context)
    this.#process = process
  }

  of(space: KnownSpace): LiveIndex[] {
    return [...this.#live.values()].filter((live) => live.space === space)
  }

  /** The names of the indexes that the owner may still have to store. */
  pendingOf(space: KnownSpace): string[] {
    return this.of(space).flatMap((live) => (this.#isPending(live) ? live.record.name : []))
  }

  get unbuilt(): LiveIndex[] {
    return [...this.#live.values()].filter((live) => {
      const record = this.#recordFor(live)
      return live.isDeclared && !live.isComplete && (record === undefined || !this.#isComplete(record))
    })
  }

  // Other opens may be of another copy of this class, so they use only public members.
  get isOwner(): boolean {
    return this.#process.isOwner
  }

  /** The indexes by function of this open. */
  get ownFunctions(): LiveIndex[] {
    return [...this.#live.values()].filter(({ failure, definition }) => !failure && definition.keysOf !== undefined)
  }

  /** The indexes by function of this thread. */
  get functions(): SentIndex[] {
    const all = this.#process.opens.flatMap(({ ownFunctions }) => ownFunctions.map(sentIndex))
    return [...new Map(all.map((index) => [indexKey(index) + index.fingerprint, index])).values()]
  }

  /** The function that this thread uses as the owner. That of the latest open counts, because it has the present code. */
  functionOf(index: SentIndex): Definition | undefined {
    const isAsked = ({ space, definition: { name, fingerprint } }: LiveIndex): boolean =>
      space.name === index.space && name === index.name && fingerprint === index.fingerprint
    const latest = this.#process.opens.findLast(({ ownFunctions }) => ownFunctions.some(isAsked))
    return (latest ?? this).definitionOf(index)
  }

  /** Whether no later open has another function for this declaration. */
  hasLatest(index: SentIndex): boolean {
    return this.functionOf(index)?.keysOf === this.definitionOf(index)?.keysOf
  }

  /** Is called when another open of this thread has closed. Its function may have displaced one of this open. */
  noteClosedOpen(): void {
    for (const live of this.ownFunctions) if (this.#withOtherKeys.has(live)) live.whenBuilt().catch(noop)
  }

  get claims(): IndexClaim[] {
    return [...this.#claims.values()].map((claim) => this.#sentClaim(claim))
  }

  #sentClaim({ space, name, live }: OwnClaim): IndexClaim {
    const declared = live && {
      index: sentIndex(live),
      hasOtherKeys: this.#withOtherKeys.has(live),
      isTentative: this.#tentative.has(live)
    }
    return { space: space.name, name, ...(space.state !== 'new' && { spaceId: space.id }), ...declared }
  }

  /** Whether a complete index needs a function that this process neither has nor is about to replace. */
  get lacksFunction(): boolean {
    const { functions } = this
    return recordsNow(this.#store).some((record) => {
      if (record.definition !== undefined || !this.#isComplete(record)) return false
      const live = this.#live.get(indexKey(record))
      if (live !== undefined && this.#isPending(live)) return false
      // The last owner may have left so that an unanswered put can make the declaration take effect.
      if (live !== undefined && this.#tentative.has(live) && this.#process.outbox.isNeeded) return false
      return !functions.some((one) => indexKey(one) === indexKey(record) && isBuiltFor(record, one.fingerprint))
    })
  }

  definitionOf(index: SentIndex): Definition | undefined {
    const live = this.#live.get(indexKey(index))
    return live?.definition.fingerprint === index.fingerprint ? live.definition : undefined
  }

  declare(space: KnownSpace, definition: Definition, isDeclared: boolean): LiveIndex {
    const { name, fingerprint, fields } = definition
    const key = indexKey({ space: space.name, name })
    const known = this.#live.get(key)
    if (known !== undefined && known.failure === undefined && isSame(known, definition)) {
      this.#redeclare(known, definition)
      return known
    }
    this.#remove(key)
    const stored = this.#recordFor({ space, definition })
    if (stored === undefined) this.#context.activation.activate()
    const record = stored ?? { id: 0, space: space.name, spaceId: space.id, name, fingerprint }
    const live = new LiveIndex(this.#store, space, record, definition)
    live.onReady = () => this.#confirm(live)
    this.#live.set(key, live)
    if (fields === undefined) this.#announce()
    const isBuilt = stored !== undefined && this.#isComplete(stored) && !this.#lastTasks.has(key)
    if (isBuilt && fields !== undefined) {
      live.resume()
      if (isDeclared) this.#claimStored(live)
    } else if (isBuilt && !this.isOwner) this.#awaitOwnerUnlessBlocked(live)
    else this.#awaitOwner(live, isDeclared ? this.#send(live) : undefined)
    return live
  }

  #redeclare(live: LiveIndex, definition: Definition): void {
    const isOther = definition.fields === undefined && definition.keysOf !== live.definition.keysOf
    const isSuspended = live.isSuspended || this.#recordFor(live) === undefined
    live.redeclare(definition)
    if (isSuspended && !this.#isPending(live)) this.#awaitOwner(live, this.#send(live))
    else if (!live.isDeclared) this.#claimStored(live)
    // The function may differ for entries that are written later.
    else if (isOther && this.#process.opens.some(({ isOwner }) => isOwner))
      this.#process.ask({ type: 'build', index: sentIndex(live) }).catch(noop)
  }

  // Nothing waits for this claim. As a task, it could arrive after a later declaration of another process and undo that.
  #claimStored(live: LiveIndex): void {
    const claim = { space: live.space, name: live.record.name, live }
    this.#claims.set(indexKey(live.record), claim)
    this.#announce(claim)
  }

  // A thread that changes its own declaration is in a hot reload, whose earlier opens never close.
  #send(live: LiveIndex): Promise<void> {
    const isChanged = ({ index }: IndexClaim): boolean =>
      index !== undefined &&
      indexKey(index) === indexKey(live.record) &&
      index.fingerprint !== live.definition.fingerprint
    if (this.#recordFor(live) === undefined && !this.#process.opens.some(({ claims }) => claims.some(isChanged)))
      this.#tentative.add(live)
    else this.#tentative.delete(live)
    return this.#ask(live)
  }

  #ask(live: LiveIndex): Promise<void> {
    const index = sentIndex(live)
    const isTentative = this.#tentative.has(live)
    return this.#claim({ space: live.space, name: index.name, live }, { type: 'declare', index, isTentative })
  }

  // The build reports a failure.
  #confirm(live: LiveIndex): void {
    if (live.failure !== undefined || !this.#tentative.delete(live)) return
    if (live.isComplete) this.#claimStored(live)
    else this.#ask(live).catch(noop)
  }

  noteConfirmed(index: SentIndex): void {
    const live = this.#live.get(indexKey(index))
    if (live?.definition.fingerprint !== index.fingerprint) return
    // The next owner would get an unanswered declaration again, as a tentative one.
    if (this.#isPending(live)) this.#confirm(live)
    else this.#tentative.delete(live)
  }

  async #claim(claim: OwnClaim, task: Task): Promise<void> {
    const key = indexKey({ space: claim.space.name, name: claim.name })
    this.#lastTasks.set(key, claim)
    try {
      await this.#process.ask(task, claim.live === undefined || !this.#readable.has(claim.live))
    } finally {
      this.#claims.set(key, claim)
      if (this.#lastTasks.get(key) === claim) this.#lastTasks.delete(key)
    }
  }

  #isPending(live: LiveIndex): boolean {
    return this.#lastTasks.get(indexKey(live.record))?.live === live
  }

  #announce(...claims: OwnClaim[]): void {
    const sent = claims.map((claim) => this.#sentClaim(claim))
    this.#process.announceFunctions(this.functions, sent)
  }

  #awaitOwner(live: LiveIndex, declared?: Promise<void>): void {
    this.#readable.delete(live)
    this.#await(
      live,
      Promise.resolve(declared).then(() => this.#build(live))
    )
  }

  // The owner has to learn of the function before the next write of this process. But the stored index can be read.
  #awaitOwnerUnlessBlocked(live: LiveIndex): void {
    this.#readable.add(live)
    const built = this.#send(live).then(() => this.#build(live))
    const goOn = (isAnswered: boolean): Promise<void> | undefined => {
      if (!isAnswered && this.#adoptStored(live)) return undefined
      this.#readable.delete(live)
      return isAnswered ? built : this.#build(live)
    }
    this.#await(live, this.#process.outbox.awaitUnlessBlocked(built).then(goOn))
  }

  #adoptStored(live: LiveIndex): boolean {
    this.#context.checkOpen()
    const record = this.#recordFor(live)
    if (record === undefined || !this.#isComplete(record) || live.failure !== undefined) return false
    live.adopt(record)
    live.isComplete = agreesWithIndex(live, live.isOrphanFree)
    return live.isComplete
  }

  #await(live: LiveIndex, built: Promise<void>): void {
    const mayRecover = (error: unknown): boolean =>
      isIoError(error) ||
      (live.isDeclared && (this.#withOtherKeys.has(live) || transientCodes.includes((error as VarveError).code)))
    live.awaitOwner(built, { mayRecover, again: () => this.#build(live) })
  }

  async #build(live: LiveIndex): Promise<void> {
    const { name } = live.record
    let record: IndexRecord | undefined
    do {
      await this.#askToBuild(live)
      checkNotDropped(live.space)
      record = this.#recordFor(live)
      if (record === undefined || live.failure !== undefined) throw droppedIndexError(name)
    } while (!this.#isComplete(record))
    live.adopt(record)
    const isUsed = this.isOwner && this.hasLatest(sentIndex(live))
    const agrees = live.definition.fields !== undefined || isUsed || agreesWithIndex(live, live.isOrphanFree)
    live.isComplete = agrees
    if (agrees === this.#withOtherKeys.has(live)) {
      if (agrees) this.#withOtherKeys.delete(live)
      else this.#withOtherKeys.add(live)
      this.#announce({ space: live.space, name, live })
    }
    if (!agrees) throw otherKeysError(name)
  }

  async #askToBuild(live: LiveIndex): Promise<void> {
    const wasTentative = this.#tentative.has(live)
    const { activation } = this.#context
    const task = { type: 'build', index: sentIndex(live) } as const
    const isPassive = !activation.isActive
    if (isPassive) activation.whenActive(() => void (live.isComplete || this.#process.ask(task).catch(noop)))
    try {
      await this.#process.ask({ ...task, isPassive }, !this.#readable.has(live))
    } catch (error) {
      // The refusal is out of date if the declaration has been confirmed meanwhile.
      if (!wasTentative || this.#tentative.has(live)) throw error
      await this.#askToBuild(live)
    }
  }

  async drop(space: KnownSpace, name: string): Promise<void> {
    this.#remove(indexKey({ space: space.name, name }))
    await this.#claim({ space, name }, { type: 'dropIndex', space: space.name, name })
  }

  /** Is called when the records of the indexes have been read again. */
  follow(): void {
    for (const [key, { space, name, live }] of this.#claims) {
      const isUndone = live === undefined && IndexedSpace.of(this.#context, space).names().includes(name)
      if (isUndone || space.state === 'dropped') this.#claims.delete(key)
    }
    for (const [key, live] of this.#live) {
      if (live.space.state === 'dropped') this.#remove(key)
      if (live.failure !== undefined) continue
      const record = this.#recordFor(live)
      if (!live.isComplete) {
        if (live.isSuspended && record !== undefined && record.id !== live.record.id) this.#awaitOwner(live)
      } else if (record === undefined && !live.isDeclared) this.#remove(key)
      else if (record?.id === live.record.id && this.#isComplete(record)) live.follow()
      else this.#awaitOwner(live)
    }
  }

  #recordFor({ space, definition }: Pick<LiveIndex, 'space' | 'definition'>): IndexRecord | undefined {
    return IndexedSpace.of(this.#context, space).recordFor(definition)
  }

  #isComplete({ id }: IndexRecord): boolean {
    return hasMark(this.#store, id, 'complete')
  }

  #remove(key: string): void {
    const live = this.#live.get(key)
    if (live === undefined) return
    live.failure ??= droppedIndexError(live.record.name)
    this.#live.delete(key)
    this.#announce()
  }
}

function isSame(known: LiveIndex, definition: Definition): boolean {
  const { fingerprint, fields, keysOf } = known.definition
  if (fingerprint !== definition.fingerprint) return false
  return fields !== undefined || keysOf === definition.keysOf || agreesWithFunction(known, definition)
}
