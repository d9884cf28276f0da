// CursorPool: a set of cursors that knows which one to give up. A connection is *heavy* if it holds over a given share of the
// pool's limit, and then gives up its own least recently used cursor. For other connections, the user with the largest
// share gives up one, of a heavy connection if it has any.

/** A connection and its user. */
export interface CursorOwner {
  readonly id: number | string
  readonly user: string
}

interface Pooled extends CursorOwner {
  /** The key at which the scan continues, as latin1 text, which keeps no shared buffer in memory. */
  readonly next: string
}

/** The positions of a user or a connection, the least recently used first. */
interface Share<Position> {
  readonly positions: Set<Position>
  weight: number
}

/** A cursor counts once, and once more for each KiB of its key. */
const weightOf = ({ next }: Pooled): number => 1 + (next.length >> 10)

export class CursorPool<Position extends Pooled> {
  readonly weightMax: number
  readonly #heavyWeight: number
  readonly #users = new Map<string, Share<Position>>()
  readonly #connections = new Map<CursorOwner['id'], Share<Position>>()
  readonly #heavy = new Set<Share<Position>>()
  #weight = 0

  constructor(weightMax: number, heavyShare = 0.1) {
    this.weightMax = weightMax
    this.#heavyWeight = heavyShare * weightMax
  }

  get weight(): number {
    return this.#weight
  }

  add(position: Position): void {
    this.#weight += weightOf(position)
    addTo(this.#users, position.user, position)
    const share = addTo(this.#connections, position.id, position)
    if (share.weight > this.#heavyWeight) this.#heavy.add(share)
  }

  delete(position: Position): void {
    this.#weight -= weightOf(position)
    removeFrom(this.#users, position.user, position)
    const share = removeFrom(this.#connections, position.id, position)
    if (share.weight <= this.#heavyWeight) this.#heavy.delete(share)
  }

  /** The position that makes room for one of this owner. REQUIRES: the pool is not empty. */
  victimFor({ id }: CursorOwner): Position {
    const own = this.#connections.get(id)
    if (own !== undefined && this.#heavy.has(own)) return oldestOf(own)
    const oldest = oldestOf([...this.#users.values()].reduce((a, b) => (b.weight > a.weight ? b : a)))
    return [...this.#heavy].map(oldestOf).find(({ user }) => user === oldest.user) ?? oldest
  }
}

const oldestOf = <Position>({ positions }: Share<Position>): Position => positions.values().next().value as Position

function addTo<Owner, Position extends Pooled>(
  shares: Map<Owner, Share<Position>>,
  owner: Owner,
  position: Position
): Share<Position> {
  const share = shares.get(owner) ?? { positions: new Set(), weight: 0 }
  share.positions.add(position)
  share.weight += weightOf(position)
  shares.set(owner, share)
  return share
}

function removeFrom<Owner, Position extends Pooled>(
  shares: Map<Owner, Share<Position>>,
  owner: Owner,
  position: Position
): Share<Position> {
  const share = shares.get(owner) as Share<Position>
  share.positions.delete(position)
  share.weight -= weightOf(position)
  if (share.weight === 0) shares.delete(owner)
  return share
}
