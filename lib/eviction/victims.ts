// Finds victims. Like the hand of the CLOCK algorithm, the Hand circles over the keys. It collects as *candidates*
// those that rank among the lowest fifth of the bytes, and the sample tells up to which rank that is. So a *lap* over
// all keys frees at least a fifth of the bytes, in whatever order the keys were written.

import { noop } from '../base/empty.ts'
import { keyOf, pageEntries, type Rankable, readPage, type SizedEntry } from './entries.ts'
import { twice, type Usage } from './recency.ts'
import type { Sample, SampledKey } from './size-estimate.ts'
import type { EvictionBound, EvictionContext, Victim } from './types.ts'

/** The share of the evictable bytes that become candidates, unless the excess over the bound is larger. */
const candidateShare = 0.2
/** *Probes* are `count` sampled keys that decide the highest rank, until `share` of the bytes has been evicted. */
const probes = { count: 256, share: 1 / 32 } as const
const victimsMax = 256

interface HandContext extends EvictionBound {
  readonly database: EvictionContext
  readonly spaces: ReadonlyMap<number, string>
  readonly sample: Sample
  readonly usage: Usage
  readonly writes: RecentWrites
  /** Registers a read on a thread, so that the database waits for it before it closes. */
  readonly track: (reading: Promise<unknown>) => void
  readonly accepts: ((key: Buffer) => boolean) | undefined
}

interface Candidate {
  readonly entry: SizedEntry
  readonly rank: number
  /** The mark of the key when it was found. A different mark later means that the key was used since. */
  readonly mark: number
}

interface NumberedPage {
  readonly entries: readonly SizedEntry[]
  readonly pageNumber: number
  readonly endsLap: boolean
}

/** Returns the rank of a key of this size; Infinity if the policy never evicts the key. */
type Ranking = (key: Rankable, bytes: number) => number

export class Hand {
  /** The number of times that the hand has passed the last key since the evictor reset this field. */
  laps = 0
  /** Whether the hand has found a candidate since the evictor reset this field. */
  hasFound = false
  readonly #context: HandContext
  /** The candidates by falling rank, so the next victim is the last one. */
  #candidates: Candidate[] = []
  #pageNumber = 0
  #isClosed = false
  /** The next page, which is read while the candidates are evicted. */
  #ahead: Promise<NumberedPage> | undefined
  #probes: SampledKey[] = []
  #probesLeftBytes = 0
  /** The average bytes that an eviction frees for each byte of its victim. Index entries raise it above 1. */
  #freedPerByte = 1
  /** Under a random policy: the share of the bytes that has exceeded the bound, and how many of those are left. */
  #excess = { share: 0, leftBytes: 0 }
  #spaceIndex = 0
  #start: Uint8Array | null = null

  constructor(context: HandContext) {
    this.#context = context
  }

  /** Returns victims that free about `wantedBytes`. Under LRU and LFU, it skips candidates that were read meanwhile. */
  take(wantedBytes: number): Victim[] {
    const { spaces, sample, usage, policy } = this.#context
    const sparesRead = policy.endsWith('-lru') || policy.endsWith('-lfu')
    const pageNumber = this.#pageNumber
    const victims: Victim[] = []
    for (let left = wantedBytes; left > 0 && victims.length < victimsMax && this.#candidates.length > 0;) {
      const { entry, mark } = this.#candidates.pop() as Candidate
      const space = spaces.get(entry.space)
      if (space === undefined || (sparesRead && usage.markOf(entry.hash) !== mark)) continue
      const bytes = sample.bytesOf(entry) * this.#freedPerByte
      const hasSubkeys = entry.collectionId !== undefined || entry.hasTimer === true
      const { sequence, hash, expiresAt } = entry
      victims.push({ space, key: keyOf(entry), sequence, bytes, hasSubkeys, hash, pageNumber, expiresAt })
      this.#probesLeftBytes -= bytes
      this.#excess.leftBytes -= bytes
      left -= bytes
    }
    return victims
  }

  dropCandidates(): void {
    this.#candidates = []
    this.#probesLeftBytes = 0
    this.#excess.leftBytes = 0
  }

  /** Finds the candidates in the next page of keys. With `takesAll`, each evictable key is one. */
  async advance(takesAll: boolean): Promise<void> {
    const { sample, usage, accepts } = this.#context
    const reading = this.#ahead ?? this.#read()
    this.#ahead = undefined
    const { entries, pageNumber, endsLap } = await reading
    if (this.#isClosed) return
    if (endsLap) this.laps++
    else this.#ahead = this.#read()
    if (endsLap || this.#probesLeftBytes <= 0) this.#chooseProbes()
    this.#pageNumber = pageNumber
    const rankOf = this.#ranking()
    const rankMax = takesAll ? Number.MAX_VALUE : this.#rankMax(rankOf)
    const found: Candidate[] = []
    for (const entry of entries) {
      const rank = rankOf(entry, sample.bytesOf(entry))
      if (rank <= rankMax && accepts?.(keyOf(entry)) !== false)
        found.push({ entry, rank, mark: usage.markOf(entry.hash) })
    }
    this.hasFound ||= found.length > 0
    this.#candidates = found.sort((a, b) => b.rank - a.rank || b.entry.sequence - a.entry.sequence)
  }

  close(): void {
    this.#isClosed = true
  }

  #read(): Promise<NumberedPage> {
    const reading = this.#nextPage()
    this.#context.track(reading.catch(noop))
    return reading
  }

  /** Reads the next page. Small spaces share one, so that their keys are evicted in the order of their ranks. */
  async #nextPage(): Promise<NumberedPage> {
    const pageNumber = this.#context.writes.beginPage()
    const ids = [...this.#context.spaces.keys()]
    let entries: readonly SizedEntry[] = []
    while (this.#spaceIndex < ids.length) {
      if (entries.length >= pageEntries) return { entries, pageNumber, endsLap: false }
      const page = await readPage(this.#context.database, ids[this.#spaceIndex] as number, this.#start, null)
      entries = entries.concat(page.entries)
      this.#start = page.next
      if (page.next !== null) return { entries, pageNumber, endsLap: false }
      this.#spaceIndex++
    }
    this.#spaceIndex = 0
    return { entries, pageNumber, endsLap: true }
  }

  /** Ranks by the policy, but puts a key larger than the bound first, because evicting all others would not suffice. */
  #ranking(): Ranking {
    const { usage, policy, maxBytes } = this.#context
    const rankOf = usage.ranking(policy)
    const takesLasting = policy.startsWith('allkeys-')
    return (key, bytes) => {
      if (!takesLasting && key.keyExpiresAt === Number.POSITIVE_INFINITY) return Number.POSITIVE_INFINITY
      return bytes > maxBytes ? Number.MIN_SAFE_INTEGER : rankOf(key)
    }
  }

  /** Chooses the probes so that each stands for the same number of bytes. A large key may be chosen several times. */
  #chooseProbes(): void {
    const { sample, spaces } = this.#context
    const keyBytes = sample.bytes - sample.bytesOutside(spaces)
    const probeBytes = Math.max(1, keyBytes / probes.count)
    this.#freedPerByte = keyBytes > 0 ? sample.bytes / keyBytes : 1
    let bytes = probeBytes / 2
    this.#probes = []
    this.#probesLeftBytes = probes.share * sample.bytes
    sample.forEach((key) => {
      if (!spaces.has(key.space)) return
      for (bytes += sample.weightOfKey(key); bytes >= probeBytes; bytes -= probeBytes) this.#probes.push(key)
    })
  }

  #rankMax(rankOf: Ranking): number {
    const ranks = this.#probes.map((key) => rankOf(key, key.bytes + (key.collection?.bytes ?? 0)))
    const evictable = Float64Array.from(ranks.filter(Number.isFinite)).sort()
    const wanted = Math.max(candidateShare * evictable.length, this.#excessShare() * ranks.length - 1)
    return evictable[Math.floor(wanted)] ?? Number.MAX_VALUE
  }

  /** Under a random policy it stays until the excess is evicted. Otherwise the keys that come first would lose more. */
  #excessShare(): number {
    const { sample, maxBytes, policy } = this.#context
    const share = 1 - maxBytes / sample.bytes
    if (!policy.endsWith('-random')) return share
    if (this.#excess.leftBytes <= 0 || share > this.#excess.share)
      this.#excess = { share, leftBytes: sample.bytes - maxBytes }
    return this.#excess.share
  }
}

/** The filter has `perKey` slots for each key, within these limits. */
const stampSlots = { least: 1 << 6, most: 1 << 15, perKey: 8 } as const
const stampMask = 0xff

/**
 * A filter that proves for most victims that their key was not written since the hand read it, which spares the host a
 * lookup in the tables. The pages that the hand reads are numbered, and a write stamps the slot of its hash with the
 * number of the latest page.
 */
export class RecentWrites {
  #stamps = new Uint8Array(stampSlots.least)
  #pageNumber = 0
  /** The number of the last page in which any key may have changed, whatever the stamps say. */
  #unknownUpTo = 0

  beginPage(): number {
    return ++this.#pageNumber
  }

  note(hash: number): void {
    this.#stamps[hash & (this.#stamps.length - 1)] = this.#pageNumber
  }

  grow(keys: number): void {
    while (this.#stamps.length < Math.min(stampSlots.perKey * keys, stampSlots.most))
      this.#stamps = twice(this.#stamps, new Uint8Array(2 * this.#stamps.length))
  }

  noteAll(): void {
    this.#unknownUpTo = this.#pageNumber
  }

  /** Returns false if in doubt. A stamp of 8 bits that has wrapped around can only look too recent, which is safe. */
  isUnwrittenSince(pageNumber: number, hash: number): boolean {
    const age = (this.#pageNumber - (this.#stamps[hash & (this.#stamps.length - 1)] as number)) & stampMask
    return pageNumber > this.#unknownUpTo && age > this.#pageNumber - pageNumber
  }
}
