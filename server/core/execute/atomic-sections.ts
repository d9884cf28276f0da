// AtomicSections: the requests of a pipeline between which no request of another client may run.
//
// Redis runs all commands of one read of the socket before it serves another client, and programs rely on that. Other clients
// can notice it above all if these commands read and write the same key. So an *atomic section* reaches from the first to
// the last request for such a key, and sections that overlap are one:
//
//   GET a   GET token   INCR uses   DEL token   GET uses   SET b 1   SET b 2
//           └──────────── one section ────────────────┘
//
// A connection puts a section into one group, which is mixed if it has reads (mixed-groups.ts). The job of that group does not
// end within the section, unless one of its requests fails (attempt.ts). A long section runs in slices (long-sections.ts).

import { tableHash } from '../../../lib/internal/base.ts'
import { type Arguments, acceptsCount, keysOf } from '../../base/protocol/description.ts'
import type { Decoded } from '../../base/protocol/request.ts'
import type { Burst } from '../../base/protocol/resp-bursts.ts'
import type { Caller } from '../commands/base/caller.ts'
import type { AdmittedRequest, ResolvedCommand } from '../commands/base/command.ts'
import { commandOf } from './admit.ts'

type Item = Decoded | AdmittedRequest

/** How a request uses its keys, as bits. Only a plain SET writes without reading. */
const uses = { none: 0, read: 1, write: 2, both: 3 } as const

/**
 * A long pipeline may consist of many short ones, as on a connection that a program shares. So it has sections too, but short
 * ones, because other clients wait for each. They only join uses of a key that are at most this far apart.
 *
 * A section ends before the next run of reads once it has this length, and never has more than twice this length. It also
 * ends there if it is held together only by keys whose uses would not fit into one section. So 500 pairs of LRANGE and LTRIM for
 * one list stay pairs, but 500 pairs of ZADD and ZCARD for one set are divided between ZADD and ZCARD.
 */
const shortSectionLength = 16
/** A request with more arguments is longer than a chunk. */
const argumentsMax = 4_096
/** Keys are compared by a hash of their ends. If two have the same, a section is only longer than it has to be. */
const hashedBytesMax = 256

export class AtomicSections {
  static readonly none: AtomicSections = new AtomicSections([])
  /** For each request, the position of the first request of its section. Requests outside of sections have their own. */
  readonly #starts: readonly number[]

  private constructor(starts: readonly number[]) {
    this.#starts = starts
  }

  /** Positions count the requests from 0, also each one of a burst. `isLong`: they are a part of a long pipeline. */
  static of(items: readonly Item[], caller: Caller, isLong: boolean): AtomicSections {
    if (!readsAndWrites(items, caller)) return AtomicSections.none
    const finder = new Finder(caller, isLong)
    for (const item of items) finder.add(item)
    return new AtomicSections(finder.starts())
  }

  startOf(position: number): number {
    return this.#starts[position] ?? position
  }

  /** The position behind the section of this request, or behind the request itself if it is in none. */
  endOf(position: number): number {
    let end = position + 1
    while (this.continuesAt(end)) end++
    return end
  }

  /** Whether this request is in one section with the request before it. */
  continuesAt(position: number): boolean {
    return this.startOf(position) < position
  }

  includes(position: number): boolean {
    return this.continuesAt(position) || this.continuesAt(position + 1)
  }

  /** The last end of a section from `endMin` to `endMax`; `endMin` if there is none. */
  lastEnd(endMin: number, endMax: number): number {
    let end = Math.min(endMax, this.#starts.length)
    while (end > endMin && (this.continuesAt(end) || !this.continuesAt(end - 1))) end--
    return Math.max(end, endMin)
  }
}

/**
 * The command of a request that can be a part of a section. A request that is invalid or already has a reply cannot, because
 * it does not run. Nor can a write of a client session, because such writes never share a group with reads.
 */
function commandIn(item: Exclude<Item, Burst>, caller: Caller): ResolvedCommand | undefined {
  if ('command' in item) return item.reply === undefined && item.requestId === undefined ? item.command : undefined
  if (item.kind !== 'request') return undefined
  const command = commandOf(item.name, item.args, caller)
  return command !== undefined && acceptsCount(command, item.args) ? command : undefined
}

function useOf({ kind, name }: ResolvedCommand, args: Arguments): number {
  if (kind !== 'write') return kind === 'read' ? uses.read : uses.none
  return name === 'SET' && args.length === 2 ? uses.write : uses.both
}

/** A quick test, which spares most long pipelines the hashes of their keys. */
function readsAndWrites(items: readonly Item[], caller: Caller): boolean {
  let all: number = uses.none
  for (let i = 0; i < items.length && all !== uses.both; i++) {
    const item = items[i] as Item
    if (item.kind === 'burst') all |= item.name === 'GET' ? uses.read : uses.write
    else {
      const command = commandIn(item, caller)
      if (command !== undefined && 'args' in item) all |= useOf(command, item.args)
    }
  }
  return all === uses.both
}

/** The requests for one key: the positions of the first and the last, and all their uses. */
interface KeyUses {
  readonly first: number
  last: number
  all: number
}

class Finder {
  readonly #caller: Caller
  readonly #isLong: boolean
  readonly #byHash = new Map<number, KeyUses>()
  /** For each request, the position of the last one that has to run together with it. */
  readonly #reaches: number[] = []
  /** For each request, whether it only reads. */
  readonly #reads: boolean[] = []
  /** The requests of a transaction count at the position of its MULTI. This has the position of each EXEC by that one. */
  #execs: Map<number, number> | undefined
  #multi: number | undefined

  constructor(caller: Caller, isLong: boolean) {
    this.#caller = caller
    this.#isLong = isLong
  }

  add(item: Item): void {
    if (item.kind === 'burst') {
      const { name, source, spans } = item
      const width = name === 'GET' ? 2 : 4
      for (let at = width * item.from; at < width * item.count; at += width) {
        const start = spans[at] as number
        this.#next()
        this.#use(source, start, start + (spans[at + 1] as number), name === 'GET' ? uses.read : uses.write)
      }
      return
    }
    const position = this.#next()
    const command = commandIn(item, this.#caller)
    if (command === undefined || !('args' in item) || item.args.length > argumentsMax) return
    const use = useOf(command, item.args)
    if (use !== uses.none) for (const key of keysOf(command, item.args)) this.#use(key, 0, key.length, use)
    else if (command.name === 'MULTI') this.#multi ??= position
    else if (this.#multi !== undefined && (command.name === 'EXEC' || command.name === 'DISCARD')) {
      this.#execs ??= new Map()
      this.#execs.set(this.#multi, position)
      this.#multi = undefined
    }
  }

  starts(): number[] {
    const starts = this.#reaches
    let start = 0
    let last = -1
    // Like `last`, but without the keys whose uses would not fit into one section of a long pipeline.
    let lastNear = -1
    for (let position = 0; position < starts.length; position++) {
      if (position > last || (this.#isLong && this.#divides(position, position - start, lastNear))) start = position
      const reach = starts[position] as number
      last = Math.max(last, reach)
      if (reach - position < 2 * shortSectionLength) lastNear = Math.max(lastNear, reach)
      if (start < position || last > position) last = Math.max(last, this.#execs?.get(position) ?? 0)
      starts[position] = start
    }
    return starts
  }

  /** Whether a section of a long pipeline that has this length ends before the request. */
  #divides(position: number, length: number, lastNear: number): boolean {
    const beginsReads = this.#reads[position] === true && this.#reads[position - 1] === false
    return beginsReads ? position > lastNear || length >= shortSectionLength : length >= 2 * shortSectionLength
  }

  #next(): number {
    this.#reads.push(false)
    return this.#reaches.push(this.#reaches.length) - 1
  }

  #use(bytes: Uint8Array, start: number, end: number, use: number): void {
    const position = this.#multi ?? this.#reaches.length - 1
    this.#reads[position] = use === uses.read && this.#multi === undefined
    const hash = tableHash(bytes, Math.max(start, end - hashedBytesMax), end)
    const known = this.#byHash.get(hash)
    if (known === undefined || (this.#isLong && position - known.last > shortSectionLength))
      this.#byHash.set(hash, { first: position, last: position, all: use })
    else {
      known.last = position
      known.all |= use
      if (known.all === uses.both) this.#reaches[known.first] = Math.max(this.#reaches[known.first] as number, position)
    }
  }
}
