// RemoteCaches: the spaces with `maxBytes` in a thread or process that is not the owner. The owner evicts, so it is told
// the bounds, and the hashes of the keys that were read.

import { noop } from '../../base/empty.ts'
import { Alarm } from '../../engine/tree/alarm.ts'
import { firstProvisionalId } from '../../engine/write/spaces/space-records.ts'
import type { KnownSpace, Spaces } from '../../engine/write/spaces/spaces.ts'
import type { CacheStats } from '../../eviction/stats.ts'
import type { CacheBounds } from '../../eviction/types.ts'
import type { CacheCall } from './messages.ts'

const reportMs = 100
const readsPerReport = 1_024
/** Reads are not reported while this many reports are unanswered. */
const unansweredMax = 16

interface Cache {
  readonly maxBytes: number
  readonly reads: number[]
  state: 'unsent' | 'sent' | 'answered'
}

export class RemoteCaches implements CacheBounds {
  readonly #ask: (call: CacheCall) => Promise<unknown>
  readonly #caches = new Map<KnownSpace, Cache>()
  readonly #alarm = new Alarm(() => this.#report())
  #unanswered = 0

  constructor(ask: (call: CacheCall) => Promise<unknown>) {
    this.#ask = ask
  }

  setBound(space: KnownSpace, maxBytes: number): void {
    const former = this.#caches.get(space)
    // After the answer the same bound is sent again, because another user may have changed it.
    if (former?.maxBytes === maxBytes && former.state === 'sent') return
    const reads = former?.reads ?? []
    const touch = (hash: number): void => {
      if (reads.push(hash) >= readsPerReport) this.#report()
      else this.#alarm.set(reportMs)
    }
    space.usage = Number.isFinite(maxBytes) ? { touch } : undefined
    const cache: Cache = { maxBytes, reads, state: 'unsent' }
    this.#caches.set(space, cache)
    void this.#sendBound(space, cache)
  }

  // Forgets the `maxBytes` of a cache that is dropped before this process has learned its id. For other caches, the drop is
  // noticed by their id. Suppose that the cache 'pages' is dropped, and an ordinary space gets its name. After a change of
  // owner, this process would otherwise send the old bound again, and the owner would evict entries of the new space.
  noteDrop(name: string): void {
    for (const space of this.#caches.keys()) {
      if (space.name !== name || space.id < firstProvisionalId) continue
      space.usage = undefined
      this.#caches.delete(space)
    }
  }

  /** A new owner knows no bounds. */
  noteOwner(): void {
    for (const cache of this.#caches.values()) cache.state = 'unsent'
    this.#report()
  }

  /** Only the owner has statistics. */
  stats(): CacheStats[] {
    return []
  }

  async close(): Promise<void> {
    this.#report()
    this.#alarm.end()
  }

  async #sendBound(space: KnownSpace, cache: Cache): Promise<void> {
    const id = space.id < firstProvisionalId ? space.id : null
    const maxBytes = Number.isFinite(cache.maxBytes) ? cache.maxBytes : null
    cache.state = 'sent'
    try {
      await this.#ask({ type: 'cacheBound', space: space.name, id, maxBytes })
      cache.state = 'answered'
    } catch {
      cache.state = 'unsent'
    }
  }

  #report(): void {
    for (const [space, cache] of this.#caches) {
      const hashes = cache.reads.splice(0)
      if (space.state === 'dropped') this.#caches.delete(space)
      else if (cache.state === 'unsent') void this.#sendBound(space, cache)
      else if (hashes.length > 0 && this.#unanswered < unansweredMax) {
        this.#unanswered++
        void this.#ask({ type: 'cacheReads', space: space.name, hashes })
          .catch(noop)
          .then(() => this.#unanswered--)
      }
    }
  }
}

export interface CacheOwner {
  readonly spaces: Spaces
  readonly caches: CacheBounds
  checkWritable(): void
}

/** The owner's side of the calls. */
export function runCacheCall(owner: CacheOwner, call: CacheCall): void {
  owner.checkWritable()
  const space = owner.spaces.of(call.space)
  if (call.type === 'cacheReads') for (const hash of call.hashes) space.usage?.touch(hash)
  else if (call.id === null || call.id === space.id)
    owner.caches.setBound(space, call.maxBytes ?? Number.POSITIVE_INFINITY)
}
