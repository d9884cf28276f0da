// AttachedThread: the open mode of a database that another thread owns. It has no files. Its engine shows the memtables
// and tables of the owner, and moves to their latest state at the start of each call. Its writes go to the owner.

import native from '#native'
import { noop } from '../../base/empty.ts'
import { VarveError } from '../../base/errors.ts'
import { quietPauseMs } from '../../base/rest.ts'
import { closeComponents } from '../../components/closing.ts'
import { Components } from '../../components/components.ts'
import { LocalAdmin } from '../../components/local-admin.ts'
import type { AccessRules, OpenMode } from '../../components/open-mode.ts'
import { Disk, isNotFound } from '../../disk/fs.ts'
import { type Pin, type PinObserver, Pins, type Point } from '../../engine/read/pins.ts'
import { Alarm } from '../../engine/tree/alarm.ts'
import { IndexedSpace } from '../../indexes/local/indexed-space.ts'
import type { Environment, Settings } from '../../options/options.ts'
import { Link, ownerClosed } from '../rpc/link.ts'
import { type CacheCall, ownerPort, sharedName } from '../rpc/messages.ts'
import { RemoteCaches } from '../rpc/remote-caches.ts'
import { emptyState, remoteFactories } from '../rpc/remote-factories.ts'
import { RemoteMigrating } from '../rpc/remote-migrating.ts'
import { RemoteSource } from '../rpc/remote-source.ts'

// The bits of `native.catchUp`.
const newView = 1
const newSystem = 2
const closed = 4

/** How often an idle thread releases the view that it has read last. It does so more rarely while no new one appears. */
const tickMs = { first: 1_000, most: 30_000 } as const

export async function openAttachedThread(
  directory: string,
  settings: Settings,
  environment: Environment
): Promise<Components> {
  const outside = new Disk(environment.fs, environment.executor)
  const name = await sharedName(outside, directory).catch((error) => {
    throw isNotFound(error) ? noOwner(directory) : error
  })
  const disk = await outside.hold(directory)
  const engine = native.createEngine(disk.executor, disk.fs, 0)
  let thread: AttachedThread
  const port = native.openPort(engine, name, false, () => thread.receive())
  if (port === undefined) {
    native.release(engine)
    disk.release()
    throw noOwner(directory)
  }
  return new Components(directory, settings, environment, emptyState(disk, engine), (components) => {
    thread = new AttachedThread(components, port)
    return thread.mode
  })
}

class AttachedThread implements AccessRules {
  readonly mode: OpenMode
  readonly #components: Components
  readonly #link: Link
  readonly #source: RemoteSource
  readonly #sharedPins: SharedPins
  readonly #port: native.Port
  readonly #alarm = new Alarm(() => this.#tick())
  #viewNumber = 0
  #quietMs = 0
  /** Whether the names of spaces and the records of indexes have to be read again. */
  #isOutdated = true
  #hasOwnerClosed = false
  #hasPort = true
  /** Why the engine could not move to the state after the last replies. */
  #lag: unknown

  constructor(components: Components, port: native.Port) {
    this.#components = components
    this.#port = port
    this.#sharedPins = new SharedPins(port)
    this.#link = new Link({
      carrier: {
        post: (message, bytes) => native.postMessage(port, ownerPort, JSON.stringify(message), bytes),
        keepAlive: (isOn) => native.refPort(port, isOn)
      },
      isDurable: components.settings.durability === 'sync',
      onReplies: (timeMs) => {
        components.time.reach(timeMs)
        this.#catchUpQuietly()
      }
    })
    this.#source = new RemoteSource(this.#link, components)
    const factories = remoteFactories(components, {
      link: this.#link,
      source: this.#source,
      caches: new RemoteCaches((call) => this.#link.ask<undefined, CacheCall>(call)),
      checkView: () => this.#checkView(),
      // Only processes take commit leases.
      withCommitLease: (attempt) => attempt()
    })
    this.mode = {
      factories: {
        ...factories,
        pins: (options) => new Pins({ ...options, onClosed: noop, onRefreshed: noop, observer: this.#sharedPins })
      },
      access: this,
      // `checkNotAttached` refuses those of its calls that need the files.
      admin: new LocalAdmin(components),
      migrating: new RemoteMigrating(this.#link),
      load: () => this.#greet(),
      close: async () => this.#close()
    }
  }

  #close(): void {
    this.#alarm.end()
    this.#sharedPins.forgetPort()
    this.#hasPort = false
    native.release(this.#port)
  }

  /** Resolves when the owner has answered. */
  async #greet(): Promise<void> {
    this.#alarm.set(tickMs.first)
    await Promise.all([this.#link.request({ type: 'attach' }, false), this.#source.greet()])
    this.#isOutdated = true
    this.beforeRead()
  }

  receive(): void {
    for (const { text, bytes } of this.#hasPort ? native.takeMessages(this.#port) : []) {
      if (text === '') this.#noteOwnerClosed()
      else this.#link.receive(JSON.parse(text), bytes)
    }
  }

  #noteOwnerClosed(): void {
    this.#link.abandon()
    if (this.#components.isClosed) return
    this.#hasOwnerClosed = true
    void closeComponents(this.#components)
    this.#components.emit('owner-closed', { error: ownerClosed() })
  }

  #catchUp(): void {
    const news = native.catchUp(this.#port)
    if (news & closed) throw ownerClosed()
    if (news & newView) {
      this.#viewNumber++
      if (this.#quietMs > tickMs.first) this.#alarm.clear()
      this.#quietMs = 0
      this.#alarm.set(tickMs.first)
      this.#components.pins.noteView()
    }
    if (news & newSystem) this.#isOutdated = true
    if (!this.#isOutdated) return
    this.#components.spaces.follow()
    IndexedSpace.follow(this.#components)
    this.#isOutdated = false
  }

  #catchUpQuietly(): void {
    try {
      this.#catchUp()
      this.#lag = undefined
    } catch (error) {
      this.#lag = error
    }
  }

  #tick(): void {
    this.#sharedPins.dropReserved()
    this.#catchUpQuietly()
    const pauseMs = quietPauseMs(this.#quietMs, tickMs.first, tickMs.most)
    this.#quietMs += pauseMs
    this.#alarm.set(pauseMs)
  }

  #checkView(): void {
    if (this.#lag !== undefined) throw this.#lag
  }

  get viewNumber(): number {
    return this.#viewNumber
  }

  beforeRead(): void {
    if (this.#hasOwnerClosed) throw ownerClosed()
    this.#components.checkNotClosed()
    this.#catchUp()
  }

  beforeWrite(): void {
    this.beforeRead()
  }

  checkNotAttached(): never {
    this.beforeRead()
    throw new VarveError(
      'VARVE_OWNER_ONLY',
      'An attached thread only reads and writes entries. Make this call in the thread that opened the database without attach.'
    )
  }

  now(): Point {
    const point = this.#sharedPins.reserve(this.#components.time.now())
    this.#components.time.reach(point.timeMs)
    this.#catchUp()
    return point
  }
}

const noOwner = (directory: string): VarveError =>
  new VarveError(
    'VARVE_NOT_FOUND',
    `No thread of this process has ${directory} open for writing. Open it without attach first. If it is open with shared, pass shared here, too, in place of attach.`,
    { file: directory }
  )

/** Shows the snapshots and iterators of an attached thread to the owner's compactions, through its port. */
class SharedPins implements PinObserver {
  readonly #port: native.Port
  readonly #shared = new Set<Pin>()
  #reserved: Point | undefined

  constructor(port: native.Port) {
    this.#port = port
  }

  /** Returns the latest point. It is pinned at once, because a compaction may begin before `add` is called. */
  reserve(timeMs: number): Point {
    this.dropReserved()
    this.#reserved = native.pinLatest(this.#port, timeMs)
    return this.#reserved
  }

  /** Releases a point that was never added, because its iterator had invalid options. */
  dropReserved(): void {
    if (this.#reserved !== undefined) native.unpin(this.#port, this.#reserved.sequence, this.#reserved.timeMs)
    this.#reserved = undefined
  }

  add(pin: Pin, at: Point): void {
    if (at === this.#reserved) this.#reserved = undefined
    else native.pin(this.#port, at.sequence, at.timeMs)
    this.#shared.add(pin)
  }

  delete(pin: Pin): void {
    if (this.#shared.delete(pin)) native.unpin(this.#port, pin.sequence, pin.timeMs)
  }

  /** The port is released, and all of its pins with it. */
  forgetPort(): void {
    this.#shared.clear()
  }
}
