// OwnerIndexes: declares the indexes of all processes in the owner of a shared database.
//
// Two releases of an application may disagree about an index. So the owner keeps the *claim* of each process: its last
// declaration or drop of that index.
//
// 1. The latest declaration or drop takes effect. But one that differs from the stored index is *tentative*, so that a
//    job that only reads disturbs nobody: it displaces only tentative ones, and gives way to any other. It is
//    *confirmed* when its process puts into the space or uses `ready`, or when it displaces another declaration.
// 2. A declaration that the owner does not maintain is *suspended*. Its process cannot read the index. If the index is
//    unique, the process cannot put entries into the space either.
// 3. A suspended declaration is restored when no connected process has a confirmed claim of what is stored in its place.
// 4. A function cannot be sent, so the owner uses the one that its own thread has declared. If it has none, it hands
//    over to the declaring process, provided that this has all functions that the owner needs.

import { sleep } from '../../base/clock.ts'
import { noop } from '../../base/empty.ts'
import { toVarveError, VarveError } from '../../base/errors.ts'
import { keepAliveTimers, timers } from '../../base/timers.ts'
import type { Components } from '../../components/components.ts'
import type { KnownSpace } from '../../engine/write/spaces/spaces.ts'
import { droppedIndexError, IndexedSpace } from '../../indexes/local/indexed-space.ts'
import { Definition } from '../../indexes/model/definition.ts'
import type { Requests } from '../rpc/messages.ts'
import type { Refusals } from '../rpc/owner-calls.ts'
import { type PutTargets, putTargetsOf } from '../rpc/put-targets.ts'
import { type DeclaredIndexes, indexKey, otherKeysError } from './declared-indexes.ts'
import { type IndexClaim, type IndexName, type News, ranks, type SentIndex } from './messages.ts'

export interface Declarer {
  readonly wire: { readonly peerPid: number }
  readonly functions: readonly SentIndex[]
  readonly rank: number
  readonly isLocal: boolean
  readonly isClosing: boolean
  /** Whether it has left, or the owner is leaving. */
  readonly isGone: boolean
  takeOver(): void
  tell(news: News): void
}

/** What this file needs of Owner. */
interface Serving {
  readonly peers: Iterable<Declarer>
  announce(news: News): void
  /** Resolves when the writes that have arrived have begun. */
  begun(): Promise<void>
  /** Resolves when the writes that have arrived are answered. */
  answered(): Promise<void>
}

interface Claim extends Omit<IndexClaim, 'isTentative'> {
  /** A claim ends when its space is dropped. */
  readonly knownSpace: KnownSpace
  /** Why the last attempt to restore it has failed. */
  failure?: Error
  isTentative?: boolean
  /** The messages with writes that its process has sent while the claim was tentative and in effect. */
  otherWrites?: number
}

type Declaration = Claim & { readonly index: SentIndex }

/** This many `otherWrites` confirm a claim too, because the search for puts costs each message a third more. */
const otherWritesMax = 1_000
/** Processes that start together declare their indexes within this time. */
const pauseMs = 50
/** The processes find a new owner within this time. It has several steps, so that a pause of the owner counts once. */
const gathering = { steps: 5, stepMs: 20 } as const

export class OwnerIndexes {
  readonly #components: Components
  readonly #own: DeclaredIndexes
  readonly #serving: Serving
  readonly #claims = new WeakMap<Declarer, Map<string, Claim>>()
  /** The messages that `beforeWrites` has dealt with. */
  readonly #prepared = new WeakSet<Requests>()
  /** The spaces with a unique index whose function this owner lacks, while a process that has it may still take over. */
  #undeclared: IndexedSpace[]
  readonly #startMs = timers.monotonicMs()
  /** The declarations and drops that wait for earlier writes. */
  readonly #changing = new Map<IndexName, Declarer>()
  /** The processes that had no suspended unique index at their last write, if nothing has changed since. */
  #unrestricted = new WeakSet<Declarer>()
  /** Whether all running processes have had the time to state their claims. */
  #hasGathered = false
  #gathering: Promise<void> | undefined

  constructor(components: Components, own: DeclaredIndexes, serving: Serving) {
    this.#components = components
    this.#own = own
    this.#serving = serving
    this.#undeclared = IndexedSpace.withUndeclared(components)
  }

  /** Takes the claims of a process that has connected. Its requests have to wait for the result. */
  async greet(from: Declarer, claims: readonly IndexClaim[]): Promise<void> {
    this.#gathering ??= this.#gather()
    this.note(from, claims)
    for (let waitedMs = 0; !from.isGone; waitedMs += pauseMs) {
      // The program of a new owner may still declare the function of a stored index.
      const isEarly = waitedMs < this.#components.settings.ownerTimeoutMs
      const isAwaited = ({ index, failure, isTentative }: Declaration): boolean =>
        (!isTentative && this.#isUndecided(index, from)) ||
        (isEarly && !failure && this.#isStored(index) && hasFunction(from, index))
      if (!this.#suspendedOf(from).some(isAwaited)) return
      await pauseFor(from)
    }
  }

  async #gather(): Promise<void> {
    for (let step = 0; step < gathering.steps && !this.#components.isClosed; step++)
      await sleep(timers, gathering.stepMs, this.#components.closing.signal)
    this.#hasGathered = true
    this.restore()
  }

  /** Takes new claims of a process, without replacing the index of another one. */
  note(from: Declarer, claims: readonly (IndexClaim & Pick<Claim, 'failure'>)[]): void {
    const known = this.#claims.getOrInsertComputed(from, () => new Map())
    for (const claim of claims) {
      const knownSpace = this.#of(claim).space
      if ((claim.spaceId ?? knownSpace.id) === knownSpace.id) known.set(indexKey(claim), { ...claim, knownSpace })
    }
    this.restore()
  }

  async declare(index: SentIndex, from: Declarer, isTentative = false): Promise<void> {
    const claim = { space: index.space, name: index.name, index, isTentative }
    const known = this.#claimOf(from, index)
    // The confirmation of a declaration does not wait a second time.
    const hasFailed = known?.isTentative && known.failure && known.index?.fingerprint === index.fingerprint
    const limitMs = hasFailed ? 0 : this.#components.settings.ownerTimeoutMs
    for (let waitedMs = 0; !from.isGone; waitedMs += pauseMs) {
      const replaces = !this.#isStored(index) && this.#of(index).names().includes(index.name)
      if (replaces && isTentative) return this.note(from, [claim])
      const definition = this.#definitionOf(index)
      if (definition !== undefined) return this.#change(claim, from, () => void this.#of(index).declare(definition))
      // The process has dropped or replaced the index since.
      if (!hasFunction(from, index)) return
      // A handover for an added index must not replace another one.
      const isReplaced = (one: SentIndex): boolean => this.#isStored(one) && hasOtherFunction(from, one)
      if (!replaces && this.#neededFunctions().some(isReplaced)) return this.note(from, [claim])
      const offered = new Set(from.functions.map(indexKey))
      const lacking = this.#neededFunctions().find((one) => !offered.has(indexKey(one)))
      const isAble = lacking === undefined && from.rank !== ranks.unable
      if (isAble && waitedMs > 0) from.takeOver()
      if (!isAble && waitedMs >= limitMs) {
        const failure = noOwnerFor(index, from, lacking)
        this.note(from, [{ ...claim, ...(isTentative && { failure }) }])
        throw failure
      }
      await pauseFor(from)
    }
  }

  /**
   * Returns a promise if the requests have to wait: for the tentative declarations of the spaces into which they put, or
   * for a process that has the function of a unique index.
   */
  beforeWrites(from: Declarer, message: Requests, bytes: Buffer): Promise<void> | undefined {
    if (this.#undeclared.length > 0)
      this.#undeclared = this.#isEarly ? this.#undeclared.filter(({ undeclared }) => undeclared.length > 0) : []
    if ((this.#undeclared.length === 0 && !this.#hasTentative(from)) || this.#prepared.has(message)) return undefined
    this.#prepared.add(message)
    return putTargetsOf(this.#components, message, bytes).then((targets) => this.#prepare(from, targets))
  }

  async #prepare(from: Declarer, { values, hashes }: PutTargets): Promise<void> {
    for (const claim of this.#declarationsOf(from).filter(({ isTentative }) => isTentative)) {
      const { index, knownSpace, otherWrites = 0 } = claim
      const isPutInto = values.has(knownSpace.id) || (hashes.has(knownSpace.id) && index.options.hashes !== undefined)
      claim.otherWrites = this.#of(index).maintains(index) ? otherWrites + 1 : 0
      if (!isPutInto && claim.otherWrites < otherWritesMax) continue
      await this.#serving.begun()
      // `refusalsFor` and the reads of the index report a failure.
      await this.declare(index, from).catch(noop)
      // After a handover, the next owner gets the put, and confirms the declaration.
      if (!from.isGone) from.tell({ notice: 'confirmed', index })
    }
    const mayBeDeclared = ({ space, undeclared }: IndexedSpace): boolean =>
      values.has(space.id) && undeclared.some((record) => !this.#hasGathered || this.#isOffered(record, from))
    while (!from.isGone && this.#isEarly && this.#undeclared.some(mayBeDeclared)) await pauseFor(from)
  }

  get #isEarly(): boolean {
    return timers.monotonicMs() - this.#startMs < this.#components.settings.ownerTimeoutMs
  }

  #isOffered(named: IndexName, except: Declarer): boolean {
    const offers = (one: Declarer): boolean =>
      one.functions.some((index) => indexKey(index) === indexKey(named) && this.#canOwn(one, index))
    return this.#present().some((one) => one !== except && offers(one))
  }

  #hasTentative(from: Declarer): boolean {
    for (const { isTentative } of this.#claims.get(from)?.values() ?? []) if (isTentative) return true
    return false
  }

  drop({ space, name }: IndexName, from: Declarer): Promise<void> {
    return this.#change({ space, name }, from, () => this.#of({ space }).drop(name))
  }

  // Writes that were admitted under a unique index may still wait, for its build for example. They have to end first.
  async #change(claim: IndexClaim, from: Declarer, apply: () => Promise<void> | undefined): Promise<void> {
    const displaces = (other: Declarer): boolean => {
      const index = other === from ? undefined : this.#claimOf(other, claim)?.index
      return index?.options.unique === true && index.fingerprint !== claim.index?.fingerprint && this.#isStored(index)
    }
    if (this.#present().some(displaces)) {
      this.#changing.set(claim, from)
      this.#unrestricted = new WeakSet()
      await this.#serving.answered()
      this.#changing.delete(claim)
      if (from.isGone) return
    }
    // A later declaration ends the effect of a drop for good.
    for (const other of claim.index === undefined ? [] : this.#present())
      if (this.#claimOf(other, claim)?.index === undefined) this.#claims.get(other)?.delete(indexKey(claim))
    try {
      return apply()
    } finally {
      this.note(from, [claim])
    }
  }

  /** Resolves when the index is complete. Rejects with the cause if the declaration stays suspended. */
  async build(index: SentIndex, from: Declarer, isPassive = false): Promise<void> {
    const isMaintained = (): boolean => this.#of(index).maintains(index)
    const isClaimed = (): boolean => this.#claimOf(from, index)?.index?.fingerprint === index.fingerprint
    if (!isMaintained()) this.restore()
    while (!from.isGone && !isMaintained() && isClaimed() && this.#isUndecided(index, from)) await pauseFor(from)
    if (from.isGone) return
    if (!isMaintained()) throw isClaimed() ? this.#causeOf(index, from) : droppedIndexError(index.name)
    // A process asks as soon as it sees the index outdated, but the build belongs at the end of a migration.
    const failure = this.#components.migrationRunner === undefined ? undefined : this.#of(index).failureOf(index.name)
    if (failure !== undefined) throw failure
    const definition = this.#definitionOf(index)
    const live = definition && this.#of(index).declare(definition)
    await (isPassive && !this.#components.activation.isActive ? live?.built : live?.whenBuilt())
  }

  /** Applies rule 3. It has to follow each change of the processes, their claims or their functions. */
  restore(): void {
    this.#unrestricted = new WeakSet()
    for (const from of this.#present()) {
      for (const claim of this.#suspendedOf(from)) {
        try {
          if (!from.isGone) this.#restore(claim, from)
        } catch (error) {
          claim.failure = toVarveError(error)
        }
      }
    }
  }

  #restore(claim: Declaration, from: Declarer): void {
    const { index } = claim
    const isStored = this.#isStored(index)
    if (!isStored && (!this.#hasGathered || this.#rivalOf(index) !== undefined)) return
    const definition = this.#definitionOf(index)
    if (definition === undefined && !(this.#hasGathered && this.#canOwn(from, index))) return
    // Otherwise two tentative declarations would displace each other for ever.
    if (!isStored && claim.isTentative && this.#claimantsOfStored(index).length > 0) {
      claim.isTentative = false
      from.tell({ notice: 'confirmed', index })
    }
    if (definition !== undefined) this.#of(index).declare(definition)
    else {
      // A process leaves the lock to others while an index is stored whose function it lacks.
      if (!isStored) this.#of(index).drop(index.name).catch(noop)
      from.takeOver()
    }
  }

  /** Applies rule 2 to the next writes of a process. */
  refusalsFor(from: Declarer): Refusals | undefined {
    if (this.#unrestricted.has(from)) return undefined
    if (this.#suspendedOf(from).some(({ failure }) => failure !== undefined)) this.restore()
    const isMigrating = this.#components.migrationRunner === from
    const refusals = new Map<KnownSpace, { error: Error; coversHashes: boolean }>()
    for (const { index, knownSpace, hasOtherKeys } of this.#declarationsOf(from)) {
      if (index.options.unique !== true || (isMigrating && index.fields === undefined)) continue
      const coversHashes = index.options.hashes !== undefined || refusals.get(knownSpace)?.coversHashes === true
      const refuse = (error: Error): unknown => refusals.set(knownSpace, { error, coversHashes })
      const changer = [...this.#changing].find(([changed]) => indexKey(changed) === indexKey(index))?.[1]
      if (changer !== undefined) refuse(suspendedError(index, changer, 'is changing it'))
      else if (!this.#of(index).maintains(index)) refuse(this.#causeOf(index, from))
      else if (hasOtherKeys === true && !(from.isLocal && this.#own.hasLatest(index)))
        refuse(otherKeysError(index.name))
    }
    if (refusals.size === 0) {
      if (!isMigrating) this.#unrestricted.add(from)
      return undefined
    }
    return (space, written) => {
      const refusal = refusals.get(space)
      return written !== 'hash' || refusal?.coversHashes === true ? refusal?.error : undefined
    }
  }

  /** Whether the process has all functions that the owner needs. */
  areMaintainedBy(other: Declarer): boolean {
    return this.#lackedBy(other) === undefined
  }

  #lackedBy(other: Declarer): SentIndex | undefined {
    const givesWay = (index: SentIndex): boolean =>
      this.#isStored(index) && hasOtherFunction(other, index) && this.#defendersOfStored(index).length === 0
    return this.#neededFunctions().find((index) => !hasFunction(other, index) && !givesWay(index))
  }

  #neededFunctions(): SentIndex[] {
    // The owner's own claim of what is stored may be the declaration that it is just replacing.
    const isFree = (index: SentIndex): boolean => this.#defendersOfStored(index).every(({ isLocal }) => isLocal)
    return this.#own.functions.filter((index) => this.#isStored(index) || isFree(index))
  }

  #canOwn(from: Declarer, index: SentIndex): boolean {
    const isOther = !from.isLocal && this.#own.functionOf(index) === undefined
    return isOther && from.rank !== ranks.unable && hasFunction(from, index) && this.areMaintainedBy(from)
  }

  // The processes that have declared the index as it is stored, or have dropped it if none is stored.
  #claimantsOfStored(named: IndexName): Declarer[] {
    return this.#present().filter((one) => {
      const claim = this.#claimOf(one, named)
      if (claim === undefined) return false
      return claim.index === undefined ? !this.#of(named).names().includes(named.name) : this.#isStored(claim.index)
    })
  }

  #defendersOfStored(named: IndexName): Declarer[] {
    return this.#claimantsOfStored(named).filter((one) => !this.#claimOf(one, named)?.isTentative)
  }

  // The process whose claim keeps a declaration suspended. A claim that no owner can maintain does not count.
  #rivalOf(wanted: SentIndex): Declarer | undefined {
    if (this.#isStored(wanted)) return undefined
    return this.#defendersOfStored(wanted).find((one) => {
      const index = this.#claimOf(one, wanted)?.index
      return index === undefined || this.#of(index).maintains(index) || this.#canOwn(one, index)
    })
  }

  // Whether a suspended declaration only waits for the other processes to connect, or for a handover.
  #isUndecided(index: SentIndex, from: Declarer): boolean {
    if (index.fields === undefined && !hasFunction(from, index)) return false
    return this.#rivalOf(index) === undefined && (!this.#hasGathered || this.#canOwn(from, index))
  }

  #causeOf(index: SentIndex, from: Declarer): Error {
    const rival = this.#rivalOf(index)
    if (rival !== undefined) {
      const theirs = this.#claimOf(rival, index)?.index
      const isTentative = this.#claimOf(from, index)?.isTentative === true
      return isTentative ? tentativeError(index, rival, theirs) : suspendedError(index, rival, deedOf(theirs), theirs)
    }
    if (this.#definitionOf(index) !== undefined)
      return this.#claimOf(from, index)?.failure ?? droppedIndexError(index.name)
    return noOwnerFor(index, from, this.#lackedBy(from))
  }

  #present(): Declarer[] {
    return [...this.#serving.peers].filter(({ isGone, isClosing }) => !isGone && !isClosing)
  }

  #claimOf(from: Declarer, named: IndexName): Claim | undefined {
    const claim = this.#claims.get(from)?.get(indexKey(named))
    return claim?.knownSpace.state === 'dropped' ? undefined : claim
  }

  #declarationsOf(from: Declarer): Declaration[] {
    const claims = this.#claims.get(from) ?? new Map<string, Claim>()
    for (const [key, { knownSpace }] of claims) if (knownSpace.state === 'dropped') claims.delete(key)
    return [...claims.values()].filter((claim): claim is Declaration => claim.index !== undefined)
  }

  #suspendedOf(from: Declarer): Declaration[] {
    return this.#declarationsOf(from).filter(({ index }) => !this.#of(index).maintains(index))
  }

  #isStored(index: SentIndex): boolean {
    return this.#of(index).recordFor(index) !== undefined
  }

  #of({ space }: Pick<IndexName, 'space'>): IndexedSpace {
    const { spaces } = this.#components
    return IndexedSpace.of(this.#components, space === '' ? spaces.default : spaces.of(space))
  }

  #definitionOf(index: SentIndex): Definition | undefined {
    const onProgress = (done: number, total: number): void =>
      this.#serving.announce({ notice: 'progress', index, done, total })
    const { name, fields, options } = index
    if (fields !== undefined) return Definition.of(name, { fields, ...options }, onProgress)
    const own = this.#own.functionOf(index)
    return (
      own?.keysOf && Definition.declared(name, own.keysOf, { ...options, hashes: false, onProgress }, own.encodings)
    )
  }
}

// The owner's own calls have no socket that keeps the process alive.
const pauseFor = ({ isLocal }: Declarer): Promise<void> => sleep(isLocal ? keepAliveTimers : timers, pauseMs)

const hasFunction = ({ functions }: Declarer, { space, name, fingerprint }: SentIndex): boolean =>
  functions.some((one) => one.space === space && one.name === name && one.fingerprint === fingerprint)

const hasOtherFunction = (from: Declarer, index: SentIndex): boolean =>
  !hasFunction(from, index) && from.functions.some((one) => indexKey(one) === indexKey(index))

const textOf = ({ fields, options }: SentIndex): string =>
  `${fields === undefined ? 'a function' : JSON.stringify(fields)}, ${JSON.stringify(options)}`

const deedOf = (index: SentIndex | undefined): string =>
  index === undefined ? 'has dropped it' : `has replaced it with another declaration (${textOf(index)})`

const versionAdvice =
  'If both functions return the same keys, as after a bundler has rewritten one, give both the same option version.'

const versionHint = (ours: SentIndex, theirs: SentIndex | undefined): string =>
  ours.fields === undefined && theirs !== undefined && theirs.fields === undefined ? ` ${versionAdvice}` : ''

function suspendedError(index: SentIndex, { wire }: Declarer, deed: string, theirs?: SentIndex): VarveError {
  const refused =
    index.options.unique === true ? 'can neither read it nor put entries into its space' : 'cannot read it'
  return new VarveError(
    'VARVE_CLOSED',
    `The index '${index.name}' is suspended, because process ${wire.peerPid} ${deed}. This process ${refused} until that one has closed the database. End one of the two releases.${versionHint(index, theirs)}`
  )
}

function tentativeError(index: SentIndex, { wire }: Declarer, theirs: SentIndex | undefined): VarveError {
  const deed = theirs === undefined ? 'has dropped it' : `uses another declaration (${textOf(theirs)})`
  const refused =
    theirs?.options.unique === true ? 'reads of the index and its puts into the space' : 'reads of the index'
  const cost = theirs === undefined ? '' : ` The other process's ${refused} then reject.`
  return new VarveError(
    'VARVE_CLOSED',
    `The index '${index.name}' is suspended, because process ${wire.peerPid} ${deed}.${versionHint(index, theirs)} To make this declaration take effect, await index.ready or put an entry into the space.${cost}`
  )
}

function noOwnerFor(wanted: SentIndex, from: Declarer, lacking: SentIndex | undefined): VarveError {
  const remedy = 'Declare all indexes by function directly after open, or use indexes by field.'
  let rest = `has failed to take over. ${remedy}`
  if (lacking !== undefined && hasOtherFunction(from, lacking))
    rest = `has another function for '${lacking.name}'. ${versionAdvice} To replace that index, await its ready first.`
  else if (lacking !== undefined) rest = `has not declared that of '${lacking.name}'. ${remedy}`
  return new VarveError(
    'VARVE_OWNER_ONLY',
    `The index '${wanted.name}' cannot be maintained: the owner, process ${process.pid}, has not declared its function, and this process ${rest}`
  )
}
