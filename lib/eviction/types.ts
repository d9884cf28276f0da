// What eviction needs of its database and of its host, which is a space with `maxBytes` or a server.

import type native from '#native'
import type { Clock } from '../base/clock.ts'
import type { Emit } from '../base/events.ts'
import type { EvictionPolicy } from '../base/eviction-policies.ts'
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
  readonly emit: Emit
  flushSoon(): unknown
}

export interface Victim {
  /** The name of its space. */
  readonly space: string
  readonly key: Buffer
  readonly sequence: number
  /** An estimate, with the sub-entries. */
  readonly bytes: number
  /** True of a large collection, a paged string, and a hash with a timer. */
  readonly hasSubEntries: boolean
  /** These three serve `Evictor.unchangedTest`. */
  readonly hash: number
  readonly pageNumber: number
  readonly expiresAt: number
}

export interface EvictionBound {
  /** With Infinity only the use of keys is recorded. */
  readonly maxBytes: number
  readonly policy: EvictionPolicy
}

export type EvictionClock = Pick<Clock, 'monotonicMs' | 'after'>

export interface EvictorOptions extends EvictionBound {
  /** The names of the spaces that share the bound; '' is the default space. They need not exist yet. */
  readonly spaces: readonly string[]
  /**
   * Deletes the keys that still have their sequences, with their sub-entries. Resolves to their number once the deletes
   * are applied. It must not wait for `whenCaughtUp`. The host reports its own errors, after which the evictor pauses.
   */
  remove(victims: readonly Victim[]): Promise<number>
  /** While this is false no key is chosen, and no writer waits. Call `wake` when it has become true. */
  mayEvict?(): boolean
  /** Whether the key may be chosen. */
  accepts?(key: Buffer): boolean
  /** true: the writer of the database lets puts wait for `whenCaughtUp`. Otherwise the host has to. */
  readonly delaysPuts?: boolean
  readonly clock?: EvictionClock
  /** Returns a number from 0 to below 1. */
  readonly random?: () => number
}

/** The spaces with `maxBytes`, as each open mode offers them. */
export interface CacheBounds {
  /** Infinity removes the bound. */
  setBound(space: KnownSpace, maxBytes: number): void
  /** A drop of the space has begun. */
  noteDrop(name: string, dropped: Promise<void>): void
  stats(): CacheStats[]
  close(): Promise<void>
}
