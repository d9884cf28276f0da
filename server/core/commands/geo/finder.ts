// Finder: reads the members of a sorted set that lie in an area, cell by cell and in each by their scores.
//
// A cell with many members is divided into quarters, and those that cannot hold a match are skipped. So the work depends on
// the size of the result, and hardly on that of the cells. For the nearest or farthest members, the best quarter comes
// first, and the members that are found in it rule out most others.
import {
  announce,
  type CollectionStore,
  drain,
  fetched,
  type Reader,
  readerOver,
  ScoreArray,
  type Scored,
  type StoredSortedSet,
  sortedIndexes
} from '../../../../lib/internal/collections.ts'
import { errorReply } from '../../../base/protocol/reply.ts'
import { requestSetting } from '../../../base/protocol/request.ts'
import { refuse } from '../base/arguments.ts'
import { itemOverheadBytes } from '../base/collections.ts'
import type { Steps } from '../base/keyspace.ts'
import type { Area } from './area.ts'
import { type Cell, centerOf, depthMax, firstScoreOf, pointOf, quartersOf, southOf, westOf } from './grid.ts'
import { distanceOf, earthRadius, radiansOf } from './sphere.ts'

export interface Match extends Scored {
  /** From the center, in meters. */
  readonly distance: number
  /** Increases in the order of an unsorted reply. */
  readonly order: number
}

/** 1: the nearest first. -1: the farthest first. */
export type Direction = 1 | -1

/** A cell that is still to be read. The distances of its members lie between the two bounds. */
interface Pending {
  readonly cell: Cell
  /** The index of the area's cell of which it is a part. */
  readonly root: number
  readonly nearest: number
  readonly farthest: number
}

/** To divide a cell costs as much as to read about this many members. */
const undividedMax = 128
/** More than the rounding errors of a distance, in meters. */
const slack = 1

const isInGrid = ({ column, row, depth }: Cell): boolean => (column | row) >> depth === 0

export class Finder {
  /** Members that are worse than this distance in the direction are not wanted. */
  cutoff: number | undefined
  readonly #set: StoredSortedSet
  readonly #area: Area
  readonly #direction: Direction | undefined
  /** The next one is at the end. */
  readonly #pending: Pending[] = []
  #left: number
  #reader: Reader<Scored> | undefined
  #order = 0

  /** It ends after `limit` matches. With a direction, it finds the matches in no particular order. */
  constructor(set: StoredSortedSet, area: Area, limit: number, direction?: Direction) {
    this.#set = set
    this.#area = area
    this.#left = limit
    this.#direction = direction
    this.#push(area.cells().map((cell, root) => this.#pendingOf(cell, root)))
  }

  /** @see Reader */
  *read(): Steps<readonly Match[] | undefined> {
    const set = this.#set
    while (this.#left > 0) {
      const members = this.#reader && (yield* this.#reader())
      if (members !== undefined) return this.#matchesAmong(members)
      this.#reader = undefined
      const next = this.#pending.pop()
      if (next === undefined) break
      if (!this.#mayMatch(next)) continue
      const min = { value: firstScoreOf(next.cell), isExclusive: false }
      const max = { value: firstScoreOf(next.cell, 1), isExclusive: true }
      const ranks = yield* fetched(set.store, () => set.ranksByScore(min, max))
      set.store.spend(3)
      if (ranks.end - ranks.start > undividedMax && this.#gainsByDividing(next))
        this.#push(quartersOf(next.cell).map((cell) => this.#pendingOf(cell, next.root)))
      else if (ranks.end > ranks.start) {
        announce(set.store, Math.min(this.#left, ranks.end - ranks.start))
        this.#reader = set.reader(ranks)
      }
      this.#order = next.root * 2 ** 32 + ranks.start
      if (set.store.isSliceOver) yield
    }
    return undefined
  }

  #pendingOf(cell: Cell, root: number): Pending {
    if (!isInGrid(cell)) return { cell, root, nearest: 0, farthest: Number.POSITIVE_INFINITY }
    const center = centerOf(cell)
    // The way from the center of the cell to a corner, first along the parallel and then along the meridian.
    const across = (center.longitude - westOf(cell.column, cell.depth)) * Math.cos(radiansOf(center.latitude))
    const radius = earthRadius * radiansOf(across + center.latitude - southOf(cell.row, cell.depth)) + slack
    const distance = distanceOf(this.#area.center, center)
    return { cell, root, nearest: distance - radius, farthest: distance + radius }
  }

  #push(cells: Pending[]): void {
    const direction = this.#direction
    if (direction !== undefined) cells.sort((a, b) => (direction > 0 ? a.nearest - b.nearest : b.farthest - a.farthest))
    this.#pending.push(...cells.reverse())
  }

  #mayMatch({ nearest, farthest }: Pending): boolean {
    return nearest <= this.#area.reach && this.#isWanted(this.#direction === 1 ? nearest : farthest)
  }

  #isWanted(distance: number): boolean {
    return this.cutoff === undefined || (this.#direction === 1 ? distance <= this.cutoff : distance >= this.cutoff)
  }

  #gainsByDividing({ cell, farthest }: Pending): boolean {
    return cell.depth < depthMax && isInGrid(cell) && (this.#direction !== undefined || farthest > this.#area.reach)
  }

  #matchesAmong(members: readonly Scored[]): Match[] {
    const matches: Match[] = []
    for (const { member, score } of members) {
      const distance = this.#area.distanceTo(pointOf(score))
      const order = this.#order++
      if (distance === undefined || !this.#isWanted(distance)) continue
      matches.push({ member, score, distance, order })
      if (--this.#left === 0) break
    }
    this.#set.store.spend(members.length)
    return matches
  }
}

const tooLarge = errorReply(
  `there are too many members to sort; use a small COUNT, leave out ASC and DESC, or raise ${requestSetting}`,
  'TOO_LARGE'
)

/** Matches in memory. They are no objects, which the garbage collector would have to move, and keep no pages. */
class HeldMatches {
  readonly #store: CollectionStore
  readonly #members: ScoreArray
  readonly #distances: number[] = []
  readonly #orders: number[] = []

  constructor(store: CollectionStore) {
    this.#store = store
    this.#members = new ScoreArray(store)
  }

  get size(): number {
    return this.#members.size
  }

  /** @see sortedBytesMax */
  get bytes(): number {
    return this.#members.bytes + this.size * itemOverheadBytes
  }

  push({ member, score, distance, order }: Match): void {
    this.#members.push(member, score)
    this.#distances.push(distance)
    this.#orders.push(order)
    this.#store.spend(1)
  }

  /** The first `countMax` matches in the direction. */
  *best(direction: Direction, countMax: number): Steps<Matches> {
    const store = this.#store
    const members = this.#members
    const distances = this.#distances
    const orders = this.#orders
    const keyOf = (index: number): number => direction * (distances[index] as number)
    let ties = 0
    const indexes = yield* sortedIndexes(store, this.size, keyOf, (one, other) => {
      store.spend(Number(++ties % 8 === 0))
      return (orders[one] as number) - (orders[other] as number)
    })
    const matchAt = (rank: number): Match => {
      const index = indexes[rank] as number
      const { member, score } = members.at(index)
      return { member, score, distance: distances[index] as number, order: orders[index] as number }
    }
    const count = Math.min(countMax, this.size)
    return { count, reader: readerOver(store, count, matchAt, ({ member }) => member.length) }
  }
}

export interface Matches {
  readonly count: number
  readonly reader: Reader<Match>
}

/** The first `count` matches in the direction. It holds up to twice as many. Equal distances keep their order. */
export function* bestOf(
  { store }: StoredSortedSet,
  finder: Finder,
  direction: Direction,
  count: number,
  bytesMax: number
): Steps<Matches & { readonly bytes: number }> {
  const compare = (a: Match, b: Match): number => direction * (a.distance - b.distance) || a.order - b.order
  let held = new HeldMatches(store)
  let last: Match | undefined
  for (let matches = yield* finder.read(); matches !== undefined; matches = yield* finder.read()) {
    for (const match of matches) {
      if (last !== undefined && compare(match, last) > 0) continue
      held.push(match)
      if (held.bytes > bytesMax) refuse(tooLarge)
      if (held.size < (last === undefined ? count : 2 * count)) continue
      const { reader } = yield* held.best(direction, count)
      held = new HeldMatches(store)
      yield* drain(reader, (kept) => {
        held.push(kept)
        last = kept
      })
      finder.cutoff = last?.distance
    }
  }
  return { ...(yield* held.best(direction, count)), bytes: held.bytes }
}
