// AttachedComponents: the components of a database that another thread owns. It has no files. Its engine shows the memtables and
// tables of the owner, and moves to their latest state at the start of each call. Its writes go to the owner.

import native from '#native'
import { noop } from '../../base/empty.ts'
import { VarveError } from '../../base/errors.ts'
import { closeComponents } from '../../components/closing.ts'
import type { Recovered } from '../../components/recovery.ts'
import { Disk, isNotFound } from '../../disk/fs.ts'
import type { Point } from '../../engine/read/pins.ts'
import { Alarm } from '../../engine/tree/alarm.ts'
import { IndexedSpace } from '../../indexes/indexed-space.ts'
import type { Environment, Settings } from '../../options/options.ts'
import { emptyState, LinkedComponents } from '../rpc/components.ts'
import { ownerClosed } from '../rpc/link.ts'
import { ownerPort, sharedName } from '../rpc/messages.ts'
import { SharedPins } from './shared-pins.ts'

/** The bits of `native.catchUp`. */
const [newView, newSystem, closed] = [1, 2, 4]
/** How often an idle thread releases the view that it has read last. */
const tickMs = 1_000

export class AttachedComponents extends LinkedComponents {
  override readonly pins: SharedPins
  readonly #port: native.Port
  readonly #alarm = new Alarm(() => this.#tick())
  #viewNumber = 0
  /** Whether the names of spaces and the records of indexes have to be read again. */
  #isOutdated = true
  #hasOwnerClosed = false
  #hasPort = true
  /** What the owner has answered last. */
  #allowsCollections = false
  /** Why the engine could not move to the state after the last replies. */
  #lag: unknown

  static async open(directory: string, settings: Settings, environment: Environment): Promise<AttachedComponents> {
    const outside = new Disk(environment.fs, environment.executor)
    const name = await sharedName(outside, directory).catch((error) => {
      throw isNotFound(error) ? noOwner(directory) : error
    })
    const disk = await outside.hold(directory)
    const engine = native.createEngine(disk.executor, disk.fs, 0)
    const port = native.openPort(engine, name, false, () => components.#receive())
    if (port === undefined) {
      native.release(engine)
      disk.release()
      throw noOwner(directory)
    }
    const components: AttachedComponents = new AttachedComponents(
      directory,
      settings,
      environment,
      emptyState(disk, engine),
      port
    )
    return components
  }

  private constructor(
    directory: string,
    settings: Settings,
    environment: Environment,
    empty: Recovered,
    port: native.Port
  ) {
    super(directory, settings, environment, empty, {
      post: (message, bytes) => native.postMessage(port, ownerPort, JSON.stringify(message), bytes),
      keepAlive: (isOn) => native.refPort(port, isOn)
    })
    const { time, emit } = this
    this.#port = port
    const ageMsMax = settings.limits.snapshotAgeMaxMs
    this.pins = new SharedPins({ clock: time.local, ageMsMax, emit, onClosed: noop, onRefreshed: noop }, port)
    this.endSharing = async () => {
      this.#alarm.end()
      this.pins.forgetPort()
      this.#hasPort = false
      native.release(port)
    }
    this.#alarm.set(tickMs)
  }

  /** Resolves when the owner has answered. */
  async greet(): Promise<void> {
    const [allows] = await Promise.all([this.link.request<boolean>({ type: 'attach' }, false), this.source.greet()])
    this.#allowsCollections = allows
    this.#isOutdated = true
    this.checkOpen()
  }

  #receive(): void {
    for (const { text, bytes } of this.#hasPort ? native.takeMessages(this.#port) : []) {
      if (text === '') this.#noteOwnerClosed()
      else this.link.receive(JSON.parse(text), bytes)
    }
  }

  #noteOwnerClosed(): void {
    this.link.abandon()
    if (this.isClosed) return
    this.#hasOwnerClosed = true
    void closeComponents(this)
    this.emit('owner-closed', { error: ownerClosed() })
  }

  #catchUp(): void {
    const news = native.catchUp(this.#port)
    if (news & closed) throw ownerClosed()
    if (news & newView) {
      this.#viewNumber++
      this.pins.noteView()
    }
    if (news & newSystem) this.#isOutdated = true
    if (!this.#isOutdated) return
    this.spaces.follow()
    IndexedSpace.follow(this)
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
    this.pins.dropReserved()
    this.#catchUpQuietly()
    this.#alarm.set(tickMs)
  }

  protected override noteReplies(): void {
    this.#catchUpQuietly()
  }

  protected override checkView(): void {
    if (this.#lag !== undefined) throw this.#lag
  }

  override get viewNumber(): number {
    return this.#viewNumber
  }

  override get allowsCollections(): boolean {
    return this.#allowsCollections
  }

  override async prepareCollections(): Promise<void> {
    if (this.#allowsCollections) return
    this.checkWritable()
    await this.link.request({ type: 'prepareCollections' }, false)
    this.#allowsCollections = true
  }

  override checkOpen(): void {
    if (this.#hasOwnerClosed) throw ownerClosed()
    super.checkOpen()
    this.#catchUp()
  }

  override checkWritable(): void {
    super.checkOwner()
  }

  override checkOwner(): void {
    this.checkNotAttached()
  }

  override checkNotAttached(): never {
    this.checkOpen()
    throw new VarveError(
      'VARVE_OWNER_ONLY',
      'An attached thread only reads and writes entries. Make this call in the thread that opened the database without attach.'
    )
  }

  override now(): Point {
    const point = this.pins.reserve(this.time.now())
    this.time.reach(point.timeMs)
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
