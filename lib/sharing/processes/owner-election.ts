// OwnerElection: connects a process to the owner of a shared database, or makes it the owner. Only the lock of the
// directory decides that, so there is never a second writer.
//
// Reading needs no owner. So if the process with the lock does not answer, `open` goes on without it, and connects later.

import { sleep, WakeSignal } from '../../base/clock.ts'
import { noop } from '../../base/empty.ts'
import { VarveError } from '../../base/errors.ts'
import { type EventName, published, warnIfUnheard } from '../../base/events.ts'
import { keepAliveTimers, timers } from '../../base/timers.ts'
import { closeComponents } from '../../components/closing.ts'
import type { Components } from '../../components/components.ts'
import { sharingHolder } from '../../disk/directory.ts'
import { currentName, positionName, restoringName } from '../../disk/files.ts'
import { Disk } from '../../disk/fs.ts'
import { Alarm } from '../../engine/tree/alarm.ts'
import type { OpenOptions } from '../../options/options.ts'
import { sentError } from '../rpc/messages.ts'
import type { Channel } from './channel.ts'
import type { DeclaredIndexes } from './declared-indexes.ts'
import { type Activity, ExitWatch } from './exit-watch.ts'
import { LockWatch } from './lock-watch.ts'
import { ranks } from './messages.ts'
import { type Outbox, patience } from './outbox.ts'
import { Owner } from './owner.ts'
import { checkAccount, connect } from './socket.ts'
import type { Opens } from './thread-opens.ts'
import { localWires, type Wire } from './wire.ts'

export interface Candidacy {
  /** Opens the directory for writing, in the ordinary way. */
  readonly openOwned: (directory: string, options: OpenOptions) => Promise<Components>
  readonly isGuest: boolean
  /** The opens whose index functions it may use, and to which it adds itself. */
  readonly opens: Opens
}

/** What this file needs of SharingProcess. */
interface Candidate {
  readonly declarations: DeclaredIndexes
  readonly outbox: Outbox
  noteOwner(wire: Wire, isOwner: boolean): void
  /** Resolves to whether the files can be read beside this process. If it listens, POSITION is up to date. */
  readBeside(holderPid: number, isListening: boolean): Promise<boolean>
}

/** A connection that the owner has not answered yet. It lasts through a pause of the owner. */
interface Attempt {
  readonly result: Promise<Channel | 'absent' | 'silent'>
  isOver: boolean
  /** Whether an owner has the socket, although it may be blocked. */
  hasListener: boolean
}

const pausesMs = { locked: 10, failed: 250, idle: 1_000 } as const
/** For how long a process leaves the lock to those that have the functions of the indexes. */
const deferMs = 250
const guestDeferMs = 1_000
/** How long `open` waits for a process that opens or closes the database. Reading beside it costs a second replay. */
const changeMsMax = 1_000

const isTaken = ({ code }: VarveError): boolean => code === 'VARVE_LOCKED' || code === 'VARVE_OWNER_TIMEOUT'

export class OwnerElection {
  /** Why the last attempt to find an owner has failed. */
  obstacle: VarveError | undefined
  /** Is set while a writer without `shared` has the directory, whose writes the mirror does not see. */
  refusal: VarveError | undefined
  /** The components that the user holds. */
  readonly #components: Components
  readonly #process: Candidate
  readonly #candidacy: Candidacy
  readonly #alarm = new Alarm(() => this.#begin(false, 0))
  readonly #exitWatch = new ExitWatch(
    () => this.#activity(),
    () => this.#handOver()
  )
  readonly #lockWatch: LockWatch
  readonly #closing = new AbortController()
  readonly #attemptEnded = new WakeSignal()
  #attempt: Attempt | undefined
  #owner: Owner | undefined
  /** When the search began that has not found an owner yet. */
  #vacantMs: number | undefined
  #searching: Promise<void> | undefined
  #isStarted = false
  #isUnable = false
  #isExiting = false
  #isClosed = false

  constructor(components: Components, process: Candidate, candidacy: Candidacy) {
    this.#components = components
    this.#process = process
    this.#candidacy = candidacy
    const { recovered, directory, settings } = components
    const timeoutMs = Math.min(settings.ownerTimeoutMs, settings.lockTimeoutMs || settings.ownerTimeoutMs)
    this.#lockWatch = new LockWatch(recovered.disk, directory, timeoutMs)
  }

  /** The ordinary database, while this process owns it. */
  get owned(): Components | undefined {
    return this.#owner?.components.isClosed === false ? this.#owner.components : undefined
  }

  get rank(): number {
    if (this.#isUnable) return ranks.unable
    if (this.#candidacy.isGuest) return ranks.guest
    return this.#components.settings.given.archive === undefined ? ranks.plain : ranks.archiving
  }

  /** Has to be called repeatedly while any process writes. */
  noteActivity(): void {
    this.#exitWatch.checkSoon()
  }

  /** Finds the first owner, or a process beside which the files can be read. */
  async start(): Promise<void> {
    await this.#findFirst()
    this.#isStarted = true
    if (this.#attempt?.isOver) this.search(false)
    else if (this.#process.outbox.isVacant) this.#alarm.set(pausesMs.idle)
  }

  async #findFirst(): Promise<void> {
    const { settings } = this.#components
    const limitMs = settings.lockTimeoutMs || settings.ownerTimeoutMs
    const ownFromMs = this.#ownFromMs(false)
    const startMs = timers.monotonicMs()
    this.#vacantMs = startMs
    for (let readFromMs = startMs + changeMsMax; ; await sleep(keepAliveTimers, pausesMs.locked)) {
      try {
        if (await this.#connect()) return this.#checkMayExist()
        if (timers.monotonicMs() >= ownFromMs) return await this.#own({})
      } catch (error) {
        if (!isTaken(error as VarveError)) throw error
        this.obstacle = error as VarveError
        const isLate = (await this.#stalledMs()) >= limitMs
        if (isLate || this.#isListening || timers.monotonicMs() >= readFromMs) {
          if (this.obstacle.code === 'VARVE_OWNER_TIMEOUT' && (await this.#readBeside())) return
          readFromMs = timers.monotonicMs() + changeMsMax
        }
        if (isLate) throw error
      }
    }
  }

  #checkMayExist(): void {
    const { directory, settings } = this.#components
    if (settings.errorIfExists)
      throw new VarveError('VARVE_EXISTS', `There is a database in ${directory} already.`, { file: directory })
  }

  get #isListening(): boolean {
    return this.#attempt?.hasListener === true && !this.#attempt.isOver
  }

  async #readBeside(): Promise<boolean> {
    const { directory, recovered } = this.#components
    const [holder, names] = await Promise.all([
      sharingHolder(recovered.disk, directory),
      recovered.disk.list(directory)
    ])
    const isListening = this.#isListening
    // Another machine would not see each change of the files.
    if (holder === undefined || !(isListening || holder.isLocal)) return false
    if (!names.includes(currentName) || !names.includes(positionName) || names.includes(restoringName)) return false
    this.#checkMayExist()
    await checkAccount(directory)
    return this.#process.readBeside(holder.pid, isListening)
  }

  /** Restarts the timeouts if the holders of the lock make progress. */
  async checkProgress(): Promise<void> {
    // The failing attempts of this process change the lock, too.
    if (!this.#isUnable && (await this.#lockWatch.check())) this.#process.outbox.noteProgress()
  }

  /** For how long there has been neither an owner nor progress. */
  async #stalledMs(): Promise<number> {
    const nowMs = timers.monotonicMs()
    await this.checkProgress()
    return nowMs - Math.max(this.#vacantMs ?? nowMs, this.#lockWatch.progressMs)
  }

  /** Finds the next owner, unless that is under way. */
  search(defers: boolean): void {
    const { settings } = this.#components
    const { outbox } = this.#process
    if (this.#isExiting && !outbox.isNeeded) this.#alarm.set(pausesMs.idle)
    else this.#begin(defers, settings.ownerTimeoutMs)
  }

  #begin(defers: boolean, limitMs: number): void {
    const { outbox } = this.#process
    if (this.#isClosed || !outbox.isVacant || this.#mayRest) return
    this.#isExiting = false
    this.#searching ??= this.#search(defers, limitMs).then(() => {
      this.#searching = undefined
      if (outbox.isNeeded || this.#attempt?.isOver) this.search(false)
      else this.#alarm.set(pausesMs.idle)
    })
  }

  /** The end of an attempt begins a search, so only a call that waits needs one meanwhile. */
  get #mayRest(): boolean {
    return this.#attempt?.isOver === false && !this.#process.outbox.isNeeded
  }

  // It keeps the process alive, so it ends after `limitMs` unless a call waits.
  async #search(defers: boolean, limitMs: number): Promise<void> {
    const { emit, settings } = this.#components
    const { outbox } = this.#process
    await this.#owner?.leave().catch(noop)
    this.#owner = undefined
    const startMs = timers.monotonicMs()
    this.#vacantMs ??= startMs
    const ownFromMs = this.#ownFromMs(defers || this.#lacksFunction())
    while (!this.#isClosed && outbox.isVacant) {
      try {
        await this.#checkPlace()
        if (await this.#connect()) return
        if (timers.monotonicMs() < ownFromMs || this.#isClosed) await sleep(keepAliveTimers, pausesMs.locked)
        else await this.#own({ createIfMissing: false, errorIfExists: false })
      } catch (cause) {
        const error = cause as VarveError
        if (!isTaken(error) && (this.obstacle === undefined || error.code !== this.obstacle.code))
          emit('background-error', { what: 'taking over', error })
        this.obstacle = error
        this.#isUnable ||= !isTaken(error)
        const isLate = (await this.#stalledMs()) >= settings.ownerTimeoutMs
        if (isLate && error.code === 'VARVE_LOCKED') this.refusal = error
        if (this.#mayRest || (timers.monotonicMs() - startMs >= limitMs && !outbox.isNeeded)) return
        await sleep(keepAliveTimers, isTaken(error) && !isLate ? pausesMs.locked : pausesMs.failed, this.#attemptEnded)
      }
    }
  }

  #ownFromMs(defers: boolean): number {
    return timers.monotonicMs() + (this.#candidacy.isGuest ? guestDeferMs : defers ? deferMs : 0)
  }

  #lacksFunction(): boolean {
    try {
      if (!this.#components.isClosed) this.#components.checkOpen()
      return this.#process.declarations.lacksFunction
    } catch {
      // Opening reports what is wrong with the files.
      return false
    }
  }

  // The mirror reads the directory that was opened, but the socket and the lock are found by its path.
  async #checkPlace(): Promise<void> {
    const { directory, recovered, environment } = this.#components
    const outside = new Disk(environment.fs, environment.executor)
    const [held, named] = await Promise.all([recovered.disk.statIfThere(directory), outside.statIfThere(directory)])
    if (named !== undefined && held?.inode === named.inode && held.device === named.device) return
    const text = `${directory} was moved, removed or replaced. Close the database, and open it again.`
    throw new VarveError('VARVE_NOT_FOUND', text, { file: directory })
  }

  /** Resolves to false if no owner listens. */
  async #connect(): Promise<boolean> {
    const { directory } = this.#components
    const attempt = this.#attempt ?? this.#beginAttempt()
    for (let step = 0; step < patience.steps && !attempt.isOver && !this.#isClosed; step++)
      await sleep(keepAliveTimers, patience.stepMs, this.#attemptEnded)
    if (attempt.isOver) this.#attempt = undefined
    const channel = attempt.isOver ? await attempt.result : 'silent'
    if (channel === 'silent') {
      const text = `The owner of ${directory} does not answer: it is stopped or hangs. Let it continue, or end it. The file LOCK names its process.`
      throw new VarveError('VARVE_OWNER_TIMEOUT', text, { file: directory })
    }
    if (channel !== 'absent') this.#use(channel, false)
    return channel !== 'absent'
  }

  #beginAttempt(): Attempt {
    const result = connect(this.#components.directory, this.#closing.signal, () => {
      attempt.hasListener = true
    })
    const attempt: Attempt = { result, isOver: false, hasListener: false }
    void result.catch(noop).then(() => {
      attempt.isOver = true
      this.#attemptEnded.wake()
      if (this.#isStarted) this.search(false)
    })
    this.#attempt = attempt
    return attempt
  }

  async #openOwned(options: OpenOptions): Promise<Components> {
    const { directory, settings } = this.#components
    const events = Object.fromEntries(published.map((name) => [name, this.#pass.bind(this, name as EventName)]))
    const owned = await this.#candidacy.openOwned(directory, {
      ...settings.given,
      ...options,
      events,
      lockTimeoutMs: 0
    })
    this.#components.closeDeadline.passTo(owned.closeDeadline)
    return owned
  }

  async #own(options: OpenOptions): Promise<void> {
    const { declarations } = this.#process
    const owned = await this.#openOwned(options)
    this.#isUnable = false
    let owner: Owner | undefined
    try {
      // The constructor loads a bundle, which fails if the package has been replaced.
      owner = new Owner(owned, declarations, this.rank)
      await owner.start()
    } catch (error) {
      await (owner?.leave() ?? closeComponents(owned)).catch(noop)
      throw error
    }
    const [near, far] = localWires()
    this.#owner = owner
    owner.admit(far, true)
    this.#use(near, true)
  }

  #use(wire: Wire, isOwner: boolean): void {
    this.obstacle = this.refusal = this.#vacantMs = undefined
    this.#process.noteOwner(wire, isOwner)
  }

  // Passes an event of the owned database to all processes.
  #pass(name: EventName, detail: { readonly error?: Error }): void {
    const { error, ...rest } = detail
    this.#owner?.announce({ notice: 'event', name, detail: rest, error: error && sentError(error) })
    warnIfUnheard(this.#components, name, detail)
    this.#components.callListeners(name, detail)
  }

  #activity(): Activity | undefined {
    const { isNeeded, posts } = this.#process.outbox
    const all = this.owned?.writer.counts.records
    return isNeeded || all === undefined || !this.#owner?.hasOthers ? undefined : { own: posts, all }
  }

  // If an owner just ended, the writes that others have sent to it would have an unknown outcome.
  #handOver(): void {
    if (this.owned === undefined || this.#owner?.hasOthers !== true) return
    this.#isExiting = true
    this.#owner.leaveInBackground()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#alarm.end()
    this.#exitWatch.close()
    this.#attemptEnded.wake()
    await this.#searching
    this.#closing.abort()
    await this.#attempt?.result.then((channel) => typeof channel === 'string' || channel.destroy(), noop)
    if (this.#owner === undefined) await this.#process.outbox.finish()
    this.#process.outbox.close()
    await this.#lockWatch.idle()
    await this.#owner?.leave()
    if (this.#process.outbox.hasBacklog) await this.#uploadBacklog()
  }

  // If another process has the lock, that one uploads it.
  async #uploadBacklog(): Promise<void> {
    try {
      await this.#checkPlace()
      await closeComponents(await this.#openOwned({ createIfMissing: false, errorIfExists: false }))
    } catch (error) {
      if (!isTaken(error as VarveError)) this.#pass('archive-error', { error: error as Error })
    }
  }
}
