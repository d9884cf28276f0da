// Leases: decides on the main thread which requests may bypass their connection, and accounts for them. An I/O
// thread answers such reads itself (thread-reads.ts), and such writes run together (shared-writes.ts).
//
// A connection has a lease from the moment at which it is idle until its thread passes on further input. Only that input
// can change the connection's own state. A change of the server's state, such as MONITOR or ACL SETUSER, ends all leases
// by a new epoch, before its reply is sent.
import { serialize } from 'node:v8'
import type { Lessee, Profile, SharedWrite, Sharer } from '../../base/net/connection.ts'
import { payloadBytesMax } from '../../base/net/threads/channel.ts'
import { keptBytesMax } from '../../base/net/threads/hosted-socket.ts'
import type { Leasing } from '../../base/net/threads/io-threads.ts'
import type { CommandDescription, CommandRequest } from '../../base/protocol/description.ts'
import { RespCodec } from '../../base/protocol/resp.ts'
import type { Access } from '../auth/access.ts'
import { Caller, type ServerView } from '../commands/base/caller.ts'
import { isHeavy } from '../commands/base/command.ts'
import type { ClientConnection } from '../connection/client-connection.ts'
import type { Limits } from '../connection/limits.ts'
import { admit } from '../execute/admit.ts'
import type { Observer } from '../services/observers.ts'
import type { Attachable } from '../store/store.ts'
import { applyReport } from './read-reports.ts'
import { epochsMax, profileNumberOf, type Reading, settingsOf, states } from './shared.ts'
import { noReservation, SharedWrites, type Sharing } from './shared-writes.ts'

/** The decoded requests of a chunk take less memory. */
const requestBytesMin = 2 ** 20

interface LeaseProfile extends Profile {
  readonly epoch: number
  /** It stands for all connections with the profile. */
  readonly caller: Caller
  writes: SharedWrites | undefined
}

export class Leases implements Leasing, Observer, Sharing {
  readonly reading: Reading
  readonly #view: () => ServerView
  readonly #limits: Limits
  #table: readonly CommandDescription[] | undefined
  /** By their numbers, for the present epoch. */
  #profiles = new WeakMap<Access, Map<number, LeaseProfile>>()
  readonly #codec: RespCodec
  /** Those that have had writes in this round. */
  readonly #writing: LeaseProfile[] = []
  readonly #running = new Set<SharedWrites>()
  #lastEpoch = 0
  /** @see states.epoch */
  epoch = 0
  #slowMicros = 0
  #isClosed = false

  constructor(database: Attachable, view: () => ServerView, limits: Limits) {
    this.reading = { ...database, state: new Int32Array(new SharedArrayBuffer(4 * states.length)) }
    this.#view = view
    this.#limits = limits
    this.#codec = new RespCodec(limits)
  }

  lesseeOf(connection: ClientConnection): Lessee {
    return new LeasedConnection(this, connection)
  }

  /** Ends all leases. */
  revoke(): void {
    this.#setEpoch(0)
  }

  /** Has to precede the stop of the connections, each of which answers only the input that it knows. */
  close(): void {
    this.#isClosed = true
    this.revoke()
    for (const writes of this.#running) writes.handBackWaiting()
  }

  /** Has to precede the ticks of the connections. One whose shared write waits, as for a slow disk, is not idle. */
  tick(): void {
    for (const writes of this.#running)
      for (const { sharer, request } of writes.unanswered) this.connectionOf(sharer).noteRequest(request.command)
  }

  connectionOf({ lessee }: Sharer): ClientConnection {
    return (lessee as LeasedConnection).connection
  }

  review(): void {
    const view = this.#view()
    const slowMicros = view.slowLog.notedMicrosMin
    if (slowMicros !== this.#slowMicros) Atomics.store(this.reading.state, states.slowMicros, slowMicros)
    this.#slowMicros = slowMicros
    const isAllowed = !this.#isClosed && this.#hasUsualLimits && !needsEachRead(view)
    if (isAllowed === this.epoch > 0) return
    if (isAllowed) this.#lastEpoch = (this.#lastEpoch % epochsMax) + 1
    this.#setEpoch(isAllowed ? this.#lastEpoch : 0)
  }

  /** Any request may have changed the state of the server, and its reply has not left yet. */
  answered(): void {
    this.review()
  }

  answeredBurst(): void {}

  /** Whether every chunk that a thread keeps is within them. */
  get #hasUsualLimits(): boolean {
    const { bulkBytesMax, lineBytesMax, argumentsMax, requestBytesMax } = this.#limits
    return Math.min(bulkBytesMax, lineBytesMax, argumentsMax) >= keptBytesMax && requestBytesMax >= requestBytesMin
  }

  #setEpoch(epoch: number): void {
    this.epoch = epoch
    this.#profiles = new WeakMap()
    Atomics.store(this.reading.state, states.epoch, epoch)
  }

  /** Undefined if the rights are too long for a record. */
  profileOf(access: Access, number: number): Profile | undefined {
    const known = this.#profiles.getOrInsertComputed(access, () => new Map())
    const profile = known.getOrInsertComputed(number, () => this.#newProfile(access, number))
    return profile.bytes.length <= payloadBytesMax ? profile : undefined
  }

  #newProfile(access: Access, number: number): LeaseProfile {
    const { epoch, database, version } = settingsOf(number)
    const caller = Caller.detached(this.#view(), { name: '', access }, version, database)
    Object.assign(caller.link, { language: 'resp', reservation: noReservation })
    return { number, bytes: serialize(access), epoch, caller, writes: undefined }
  }

  /** REQUIRES: the bytes are one whole request. */
  share(sharer: Sharer, leased: Profile, bytes: Buffer): SharedWrite | undefined {
    const profile = leased as LeaseProfile
    const { caller } = profile
    const { activity } = caller.server
    if (profile.epoch !== this.epoch || activity.pause.mode !== undefined) return undefined
    const request = admit(this.#codec.push(bytes)[0] as CommandRequest, caller, 'resp')
    if (request.kind !== 'write' || isHeavy(request) || request.command.needsSync?.(request.args) === true)
      return undefined
    if (profile.writes?.isFull === true) this.#run(profile)
    if (profile.writes === undefined) this.#writing.push(profile)
    profile.writes ??= new SharedWrites(caller, this)
    return profile.writes.add(sharer, request, bytes.length)
  }

  runShared(): void {
    for (const profile of this.#writing) this.#run(profile)
    this.#writing.length = 0
  }

  #run(profile: LeaseProfile): void {
    const { writes, caller } = profile
    profile.writes = undefined
    if (writes === undefined) return
    this.#running.add(writes)
    void writes
      .run()
      .catch(caller.server.onFault)
      .then(() => this.#running.delete(writes))
  }

  /** The threads name a command by its position here. */
  get commands(): readonly CommandDescription[] {
    this.#table ??= [...this.#view().commands.values()]
    return this.#table
  }

  report(kind: number, payload: Buffer): void {
    applyReport(kind, payload, this.#view(), this.commands)
  }
}

const aRead = { flags: ['read'] } as const

/** Whether something on the main thread has to see, delay or refuse reads. */
const needsEachRead = ({ activity, scripts, store }: ServerView): boolean =>
  activity.monitors.isActive() ||
  activity.pause.mode === 'ALL' ||
  activity.crossSlots.isOn() ||
  (activity.notifications.isActive() && !activity.notifications.ignores(undefined, aRead)) ||
  scripts.isBusy ||
  store.expiryTime?.leadMs !== 0

const isPlain = (caller: Caller): boolean =>
  caller.transaction === undefined &&
  caller.tracking === undefined &&
  caller.subscriptionCount === 0 &&
  caller.repliesToDrop === 0 &&
  !caller.isNoTouch &&
  caller.isAuthenticated

class LeasedConnection implements Lessee {
  readonly connection: ClientConnection
  readonly #leases: Leases
  #access: Access | undefined
  #number = 0
  #profile: Profile | undefined

  constructor(leases: Leases, connection: ClientConnection) {
    this.#leases = leases
    this.connection = connection
  }

  profile(): Profile | undefined {
    const { epoch } = this.#leases
    const { caller } = this.connection
    if (epoch === 0 || !this.connection.awaitsRequest || !isPlain(caller)) return undefined
    // The thread would copy a long value only to pass the request on.
    if (this.connection.expectsLong) return undefined
    const { access } = caller
    const number = profileNumberOf(epoch, caller.database, caller.version)
    if (access !== this.#access || number !== this.#number) this.#profile = this.#leases.profileOf(access, number)
    this.#access = access
    this.#number = number
    return this.#profile
  }

  noteRequest(command: number): void {
    this.connection.noteRequest(this.#leases.commands[command] as CommandDescription)
  }
}
