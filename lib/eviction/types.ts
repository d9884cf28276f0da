// What eviction needs of its database and of its host, which is a space with `maxBytes` or a server.

import type native from '#native'
import type { Clock } from '../base/clock.ts'
import type { Emit } from '../base/events.ts'
import type { EvictionPolicy } from '../base/eviction-policies.ts'
import type { CrashGuard } from '../disk/crash-guard.ts'
import type { PickerOptions } from '../engine/compaction/picker.ts'
import type { Scheduler } from '../engine/compaction/scheduler.ts'
import type { Time } from '../engine/log/time.ts'
import type { Turn } from '../engine/read/turn.ts'
import type { LsmTree } from '../engine/tree/lsm-tree.ts'
import type { KnownSpace, Spaces } from '../engine/write/spaces/spaces.ts'
import type { Writer } from '../engine/write/writer.ts'
import type { CacheStats } from './stats.ts'

export interface EvictionContext {
  readonly engine: native.Engine
  readonly settings: PickerOptions
  readonly tree: LsmTree
  readonly scheduler: Scheduler
  readonly writer: Writer
  readonly spaces: Spaces
  readonly time: Time
  readonly turn: Turn
  readonly crashGuard: CrashGuard
  readonly emit: Emit
  flushSoon(): unknown
}

/** A key that the evictor has chosen for removal. */
export interface Victim {
  /** The name of its space. */
  readonly space: string
  readonly key: Buffer
  /** The sequence of the chosen entry. If the key has another one, it was written since, and has to stay. */
  readonly sequence: number
  /** The estimated bytes that its removal frees, with its subkeys and index entries. */
  readonly bytes: number
  /** Whether the entry has subkeys, as a large collection, a paged string and a hash with a timer do. */
  readonly hasSubkeys: boolean
  /** The `keyHash` of the key. This field and the next two are for `Evictor.unchangedTest`. */
  readonly hash: number
  readonly pageNumber: number
  readonly expiresAt: number
}

export interface EvictionBound {
  /** The bound on the live bytes. With Infinity nothing is evicted, but the use of keys is still recorded. */
  readonly maxBytes: number
  readonly policy: EvictionPolicy
}

export type EvictionClock = Pick<Clock, 'monotonicMs' | 'after'>

export interface EvictorOptions extends EvictionBound {
  /** The names of the spaces that share the bound; '' is the default space. They need not exist yet. */
  readonly spaces: readonly string[]
  /**
   * Deletes the victims whose keys still have their sequences, with their subkeys. Resolves to their number once
   * the deletes are applied. It must not wait for `whenCaughtUp`. The host reports a failure, and the evictor pauses.
   */
  remove(victims: readonly Victim[]): Promise<number>
  /** Whether eviction is allowed. If not, no writer waits either. The host calls `Evictor.wake` when it is again. */
  mayEvict?(): boolean
  accepts?(key: Buffer): boolean
  /** Whether the database's writer makes puts wait for `Evictor.whenCaughtUp`. If not, the host has to do that. */
  readonly delaysPuts?: boolean
  /** Whether the reads of the library count as uses. The host reports all others to `Evictor.usage`. */
  readonly seesReads?: boolean
  /** The evictor takes memory for at least this many keys. With fewer than the default, idle times are less exact. */
  readonly keysMin?: number
  readonly clock?: EvictionClock
  /** Returns a number from 0 to below 1. */
  readonly random?: () => number
}

/** The spaces with `maxBytes`, as each open mode offers them. */
export interface CacheBounds {
  /** Infinity removes the bound. */
  setBound(space: KnownSpace, maxBytes: number): void
  /** Notes that a space is being dropped. Its bound ends when `dropped` resolves. */
  noteDrop(name: string, dropped: Promise<void>): void
  stats(): CacheStats[]
  close(): Promise<void>
}
