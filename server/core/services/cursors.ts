// CursorTable: the positions of unfinished SCANs. A cursor is an arbitrary decimal number, and the table maps it to the
// key where the scan continues. It works on all connections of its user, because clients with a pool change between them.
//
// 1. The table is bounded. When it is full, a connection that holds over a tenth of it loses its least recently used
//    cursor for each new one. For other connections, the user with the largest share loses one.
// 2. A *step* is one SCAN, or all consecutive ones of a script. It removes the cursors before the one that it began with, so
//    a scan holds at most three. It does so only when its request cannot be repeated. A rollback removes its own cursors.
// 3. Cursors start at a random number, so a cursor from an earlier process is unknown instead of matching another scan.
// 4. Cursors stay below 2^53, because some clients store them as doubles.
// 5. A cursor is unknown once the slots of the shard have changed, because its scan would miss keys.
// 6. Redis refuses no cursor, so programs store them. A cursor of another process *restarts* its scan at the first key. The
//    high bits of a cursor count the restarts, which are limited: behind a load balancer, a scan would otherwise never end.
// 7. Any other unknown cursor is refused, but only for `refusalMs`, so that a stored one does not fail for good.

/** A connection and its user. */
export interface CursorOwner {
  readonly id: number
  readonly user: string
}

/** The attempt in which a SCAN runs. */
export interface CursorAttempt {
  /** @see Keyspace.scriptRun */
  readonly scriptRun: number
  readonly workspace: { afterWrite(written: () => void, undone: () => void): void }
}

const finalAttempt: CursorAttempt = { scriptRun: 0, workspace: { afterWrite: (written) => written() } }

interface Step {
  readonly scriptRun: number
  /** The cursor that it began with. */
  readonly from: string | undefined
  /** The last two cursors that it has made. */
  readonly made: string[]
}

interface Position extends CursorOwner {
  readonly cursor: string
  /** The key at which the scan continues, as latin1 text, which keeps no shared buffer in memory. */
  readonly next: string
  readonly step: Step
  /** @see Ownership.stamp */
  readonly stamp: string | undefined
}

/** The positions of a user or a connection, the least recently used first. */
interface Share {
  readonly positions: Set<Position>
  weight: number
}

/** A cursor counts once, and once more for each KiB of its key. */
const weightOf = ({ next }: Position): number => 1 + (next.length >> 10)

/** A cursor is a serial number below this one, plus this one for each restart. */
const restartUnit = 2 ** 49
const restartsMax = 8
const refusalMs = 60_000
const refusalsMax = 1_000

/** Returns 0 for a number that no table has made. */
function restartsOf(cursor: string): number {
  const restarts = Math.floor(Number(cursor) / restartUnit)
  return restarts > 0 && restarts <= restartsMax ? restarts : 0
}

export class CursorTable {
  readonly #positions = new Map<string, Position>()
  readonly #users = new Map<string, Share>()
  readonly #connections = new Map<number, Share>()
  readonly #weightMax: number
  /** When each cursor was first refused, the oldest first. */
  readonly #refusals = new Map<string, number>()
  readonly #first: number
  #weight = 0
  #last: number
  #wasFull = false

  /** `random` returns a number from 0 to below 1. */
  constructor(random: () => number, { cursorsMax }: { readonly cursorsMax: number }) {
    this.#weightMax = cursorsMax
    this.#last = 1 + Math.floor(random() * 2 ** 48)
    this.#first = this.#last + 1
  }

  /** Whether a cursor was ever removed for lack of room. */
  get wasFull(): boolean {
    return this.#wasFull
  }

  /** The key at which the scan continues; undefined if the user has no such cursor. */
  find({ user }: CursorOwner, cursor: string, stamp?: string): Buffer | undefined {
    const position = this.#known(user, cursor, stamp)
    if (position === undefined) return undefined
    this.#remove(position)
    this.#insert(position)
    return Buffer.from(position.next, 'latin1')
  }

  /** Whether the scan of a cursor that `find` does not know begins again. Otherwise the cursor has to be refused. */
  admitRestart(cursor: string, nowMs: number): boolean {
    const serial = Number(cursor) % restartUnit
    const isOwn = serial >= this.#first && serial <= this.#last
    return (!isOwn && restartsOf(cursor) < restartsMax) || this.admitOutdated(cursor, nowMs)
  }

  /** `admitRestart` for a cursor that is refused at first. */
  admitOutdated(cursor: string, nowMs: number): boolean {
    const sinceMs = this.#refusals.get(cursor) ?? nowMs
    this.#refusals.set(cursor, sinceMs)
    if (this.#refusals.size > refusalsMax) this.#refusals.delete(this.#refusals.keys().next().value as string)
    return nowMs - sinceMs >= refusalMs
  }

  /** Creates a cursor for a scan that continues at `next`. `before` is the cursor of the current request, unless that is 0. */
  add(
    { id, user }: CursorOwner,
    next: Buffer,
    before: string | undefined,
    stamp?: string,
    attempt = finalAttempt
  ): string {
    const from = this.#known(user, before, stamp)?.cursor
    const restarts = before === undefined ? 0 : (restartsOf(before) + Number(from === undefined)) % (restartsMax + 1)
    const cursor = String(restarts * restartUnit + ++this.#last)
    const step = this.#stepFrom(from, attempt)
    if (step.made.push(cursor) > 2) this.#forget([step.made.shift()])
    this.#insert({ id, user, cursor, next: next.toString('latin1'), step, stamp })
    this.#wasFull ||= this.#weight > this.#weightMax
    while (this.#weight > this.#weightMax)
      this.#remove(this.#shareToShrink(id).positions.values().next().value as Position)
    return cursor
  }

  #stepFrom(from: string | undefined, { scriptRun, workspace }: CursorAttempt): Step {
    const last = this.#at(from)?.step
    if (scriptRun !== 0 && last?.scriptRun === scriptRun && last.made.at(-1) === from) return last
    const step: Step = { scriptRun, from, made: [] }
    const outdated = last === undefined ? [] : [last.from, ...last.made.slice(0, last.made.indexOf(from as string))]
    workspace.afterWrite(
      () => this.#forget(outdated),
      () => this.#forget(step.made)
    )
    return step
  }

  #forget(cursors: readonly (string | undefined)[]): void {
    for (const position of cursors.map((cursor) => this.#at(cursor))) if (position !== undefined) this.#remove(position)
  }

  #known(user: string, cursor: string | undefined, stamp: string | undefined): Position | undefined {
    const position = this.#at(cursor)
    return position?.user === user && position.stamp === stamp ? position : undefined
  }

  #at(cursor: string | undefined): Position | undefined {
    return cursor === undefined ? undefined : this.#positions.get(cursor)
  }

  #shareToShrink(connection: number): Share {
    const own = this.#connections.get(connection)
    if (own !== undefined && own.weight > this.#weightMax / 10) return own
    return [...this.#users.values()].reduce((largest, share) => (share.weight > largest.weight ? share : largest))
  }

  #insert(position: Position): void {
    this.#positions.set(position.cursor, position)
    this.#weight += weightOf(position)
    addTo(this.#users, position.user, position)
    addTo(this.#connections, position.id, position)
  }

  #remove(position: Position): void {
    this.#positions.delete(position.cursor)
    this.#weight -= weightOf(position)
    removeFrom(this.#users, position.user, position)
    removeFrom(this.#connections, position.id, position)
  }
}

function addTo<Owner>(shares: Map<Owner, Share>, owner: Owner, position: Position): void {
  const share = shares.get(owner) ?? { positions: new Set(), weight: 0 }
  share.positions.add(position)
  share.weight += weightOf(position)
  shares.set(owner, share)
}

function removeFrom<Owner>(shares: Map<Owner, Share>, owner: Owner, position: Position): void {
  const share = shares.get(owner) as Share
  share.positions.delete(position)
  share.weight -= weightOf(position)
  if (share.weight === 0) shares.delete(owner)
}
