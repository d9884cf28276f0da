// Notifications: publishes keyspace events on the channels `__keyspace@<db>__:<key>` and `__keyevent@<db>__:<event>`.
// A subscriber receives only events of keys that it may read.
//
// Each member of a cluster has its own setting, but only the leader knows which command made a write. So a member
// tells the others every second which classes of events it wants, and the leader sends it these events.

import { type Fields, fieldsOf } from '../../../../lib/internal/base.ts'
import { typeOf } from '../../../../lib/internal/collections.ts'
import { encodePeerMessage } from '../../../base/peers/messages.ts'
import type { CommandDescription } from '../../../base/protocol/description.ts'
import { type ClusterView, othersOf } from '../../../base/topology/view.ts'
import { canObserveKey } from '../../auth/access.ts'
import type { Change, Changes } from '../../store/changes.ts'
import type { Key } from '../../store/store.ts'
import type { ObservedClient, ObservedKeyspace, Observer } from '../observers.ts'
import type { Broker, Subscriber } from '../pubsub/broker.ts'
import type { Deliveries } from '../pubsub/deliveries.ts'
import type { Expiries } from './expiries.ts'

export interface KeyEvent {
  readonly name: string
  readonly database: number
  readonly key: Uint8Array
}

/** The classes that `A` stands for. */
const allClasses = 'g$lshzxetd'
const eventsByClass: Readonly<Record<string, string>> = {
  $: 'set setrange setbit append incrby incrbyfloat pfadd',
  l: 'lpush rpush lpop rpop linsert lset lrem ltrim sortstore lchange',
  s: 'sadd srem spop sinterstore sunionstore sdiffstore schange',
  h: 'hset hdel hincrby hincrbyfloat hexpire hpersist hexpired hchange',
  z: 'zadd zincr zrem zpopmin zpopmax zremrangebyrank zremrangebyscore zremrangebylex zrangestore zinterstore zunionstore zdiffstore geosearchstore georadiusstore zchange',
  t: 'xadd xtrim xdel xsetid xgroup-create xgroup-setid xgroup-destroy xgroup-createconsumer xgroup-delconsumer xchange',
  d: 'json.set json.mset json.merge json.del json.clear json.numincrby json.nummultby json.toggle json.strappend json.arrappend json.arrinsert json.arrpop json.arrtrim',
  x: 'expired',
  e: 'evicted',
  m: 'keymiss',
  n: 'new',
  o: 'overwritten',
  c: 'type_changed'
}
const classes: ReadonlyMap<string, string> = new Map(
  Object.entries(eventsByClass).flatMap(([flag, names]) => names.split(' ').map((name) => [name, flag] as const))
)
/** For the changes that a program makes through the library, by the type in the head. The last is a paged string. */
const collectionEvents = ['hchange', 'lchange', 'schange', 'zchange', 'xchange', 'set']
const classOf = (name: string): string => classes.get(name) ?? 'g'

export const isNotificationSetting = (text: string): boolean => /^[Ag$lshzxeKEtmdnoc]*$/.test(text)

/** A member that has not repeated its setting for this many ticks gets no more events. */
const wantedTicks = 10

export class Notifications implements Observer {
  readonly #broker: Broker
  readonly #expiries: Expiries
  readonly #cluster: ClusterView | undefined
  readonly #deliveries: Deliveries | undefined
  readonly #stopMessages: (() => void) | undefined
  readonly #members = new Map<string, { readonly flags: string; ticksLeft: number }>()
  readonly #libraryChanges: Changes | undefined
  readonly #overwrites = new Overwrites()
  #stopExpiries: (() => void) | undefined
  #stopLibraryChanges: (() => void) | undefined
  /** Events that go to the other members in one message. */
  readonly #unsent: KeyEvent[] = []
  #setting = ''
  /** The letters that are in effect. There are none unless the setting names a kind of channel. */
  #flags = ''

  constructor(
    broker: Broker,
    expiries: Expiries,
    cluster: ClusterView | undefined,
    deliveries?: Deliveries,
    libraryChanges?: Changes
  ) {
    this.#libraryChanges = libraryChanges
    this.#broker = broker
    this.#expiries = expiries
    this.#cluster = cluster
    this.#deliveries = deliveries
    this.#stopMessages = cluster?.peerMessages?.on('keyspace', fieldsOf, (from, body) => this.#receive(from, body))
  }

  /** The value of `notify-keyspace-events`. */
  get setting(): string {
    return this.#setting
  }

  set setting(text: string) {
    if (text === this.#setting) return
    const named = text.replace('A', () => allClasses)
    const flags = [...`${allClasses}nocKEm`].filter((flag) => named.includes(flag)).join('')
    this.#setting = flags.replace(allClasses, 'A')
    this.#flags = /[KE]/.test(flags) ? flags : ''
    if (this.#flags.includes('x')) {
      this.#stopExpiries ??= this.#expiries.listen((database, key, isByFields) => {
        if (!isByFields) this.#publish({ name: 'expired', database, key })
      })
    } else {
      this.#stopExpiries?.()
      this.#stopExpiries = undefined
    }
    this.#stopLibraryChanges?.()
    if (/[$glshzt]/.test(this.#flags))
      this.#stopLibraryChanges = this.#libraryChanges?.listen((changes) => this.#publishChanges(changes))
    this.#announce()
  }

  /** A program's puts and deletes have the events of SET and DEL. A deleted range has none, like FLUSHDB. */
  #publishChanges(changes: readonly Change[]): void {
    for (const change of changes) {
      if (change.type !== 'put' && change.type !== 'del') continue
      const { database, key } = change
      if (change.type === 'put' && change.isTyped) {
        this.#publish({ name: collectionEvents[(change.value?.[0] as number) - 1] as string, database, key })
        continue
      }
      this.#publish({ name: change.type === 'put' ? 'set' : 'del', database, key })
      if (change.type === 'put' && change.expiresAt !== undefined) this.#publish({ name: 'expire', database, key })
    }
  }

  /** Whether this server or another member wants the events of a class. */
  #wants(flag: string): boolean {
    if (this.#flags.includes(flag)) return true
    for (const { flags } of this.#members.values()) if (flags.includes(flag)) return true
    return false
  }

  get reportsExpiries(): boolean {
    return this.#stopExpiries !== undefined
  }

  isActive(): boolean {
    return this.#flags !== '' || this.#members.size > 0
  }

  ignores(_: ObservedClient | undefined, { flags }: Pick<CommandDescription, 'flags'>): boolean {
    return ![...(flags.includes('write') ? '$gnoc' : 'm')].some((flag) => this.#wants(flag))
  }

  putting(key: Key, db: ObservedKeyspace): void {
    if (this.#wantsOverwrites()) this.#overwrites.putting(key, db)
    if (this.#wants('n') && db.get(key, false) === undefined) this.notified('new', key, db)
  }

  notified(name: string, key: Key, db: Pick<ObservedKeyspace, 'database' | 'afterWrite'>): void {
    if (!this.isActive()) return
    if (!this.#wantsOverwrites()) this.#report(name, key, db)
    else for (const each of this.#overwrites.eventsWith(name, key, db)) this.#report(each, key, db)
  }

  #wantsOverwrites(): boolean {
    return this.#wants('o') || this.#wants('c')
  }

  #report(name: string, key: Key, db: Pick<ObservedKeyspace, 'database' | 'afterWrite'>): void {
    if (!this.#wants(classOf(name))) return
    const event = { name, database: db.database, key }
    db.afterWrite(() => {
      this.#publish(event)
      // Each member answers reads, and reports their misses to its own subscribers.
      if (name !== 'keymiss' && this.#members.size > 0 && this.#unsent.push(event) === 1)
        queueMicrotask(() => this.sendEvents())
    })
  }

  /** Sends the events so far to the other members. It has to precede a published message, which would overtake them. */
  sendEvents(): void {
    if (this.#unsent.length === 0) return
    const events = this.#unsent.splice(0)
    for (const [id, { flags }] of this.#members) {
      const wanted = events.filter((event) => flags.includes(classOf(event.name)))
      if (wanted.length > 0) this.#deliveries?.send(id, encodePeerMessage('keyspace', { events: wanted }))
    }
  }

  #publish(event: KeyEvent): void {
    if (!this.#flags.includes(classOf(event.name))) return
    const { name, database, key } = event
    const admits = ({ access }: Subscriber): boolean => canObserveKey(access, key)
    if (this.#flags.includes('K')) {
      this.#broker.publish(
        Buffer.concat([Buffer.from(`__keyspace@${database}__:`), key]),
        Buffer.from(name),
        'channels',
        admits
      )
    }
    if (this.#flags.includes('E')) {
      this.#broker.publish(Buffer.from(`__keyevent@${database}__:${name}`), Buffer.from(key), 'channels', admits)
    }
  }

  /** Has to be called about once a second. */
  tick(): void {
    if (this.#flags !== '') this.#announce()
    for (const [id, member] of this.#members) {
      if (--member.ticksLeft > 0) continue
      this.#members.delete(id)
      // The member may only be paused, and misses all events from here on.
      this.#deliveries?.count(id)
    }
  }

  close(): void {
    this.#stopExpiries?.()
    this.#stopLibraryChanges?.()
    this.#stopMessages?.()
  }

  #announce(): void {
    if (this.#cluster === undefined) return
    const message = encodePeerMessage('keyspace', { flags: this.#flags })
    for (const { id } of othersOf(this.#cluster)) this.#cluster.peerMessages?.send(id, message)
  }

  #receive(from: string, { flags, events }: Fields): void {
    if (flags === '') this.#members.delete(from)
    else if (typeof flags === 'string') this.#members.set(from, { flags, ticksLeft: wantedTicks })
    if (!Array.isArray(events)) return
    this.#deliveries?.received(from)
    for (const event of events.filter(isEvent)) this.#publish(event)
  }
}

function isEvent(value: unknown): value is KeyEvent {
  const { name, database, key } = (value ?? {}) as Partial<KeyEvent>
  return typeof name === 'string' && typeof database === 'number' && Buffer.isBuffer(key)
}

/** Redis sends these before `overwritten`, and `set` and the events of the STORE commands after it. */
const movingEvents = ['rename_to', 'copy_to', 'restore']

/** The value of a string may be long, so only the head of a collection is read. */
function typeAt(db: ObservedKeyspace, key: Key): string | undefined {
  const found = db.getAny(key, false)
  const entry = found?.isTyped === true ? db.getAny(key, true) : found
  return entry && typeOf(entry)
}

/**
 * Derives the events `overwritten` and `type_changed`. A put does not tell whether it replaces a value or changes it,
 * so the former type is kept until the command's own event tells that.
 */
class Overwrites {
  readonly #lastPuts = new WeakMap<object, { db: ObservedKeyspace; key: Key; formerType: string | undefined }>()

  putting(key: Key, db: ObservedKeyspace): void {
    this.#lastPuts.set(db, { db, key, formerType: typeAt(db, key) })
  }

  /** The event of a command together with the derived ones, in their order. */
  eventsWith(name: string, key: Key, db: object): readonly string[] {
    const isMoving = movingEvents.includes(name)
    const put = isMoving || name === 'set' || name.endsWith('store') ? this.#lastPuts.get(db) : undefined
    if (put?.formerType === undefined || Buffer.compare(put.key, key) !== 0) return [name]
    const derived = put.formerType === typeAt(put.db, key) ? ['overwritten'] : ['overwritten', 'type_changed']
    return isMoving ? [name, ...derived] : [...derived, name]
  }
}
