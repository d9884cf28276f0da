// CursorTable: the positions of SCANs. A cursor is an arbitrary number (cursor-numbers.ts), and the table maps it to the
// key where the scan continues. It works on all connections of its user, because clients with a pool change between them.
//
// 1. Each cursor is in one of three bounded pools:
//    - A *latest* cursor is the one at which a scan goes on. Only another latest one displaces it.
//    - A *spare* cursor uses the room that the latest ones leave, and otherwise becomes an earlier one. It is the cursor
//      that a scan has used last, which a client sends again after a lost reply, or the result of such a repeated use.
//    - An *earlier* cursor serves to go back some pages. These have a limit of their own, and one for each scan.
//    So after 0 → a → b → c, the cursor c is latest, b is spare and a is earlier. A second use of a returns a spare one.
// 2. A *step* is one SCAN, or all consecutive ones of a script. A rollback removes the cursor that the step has returned,
//    and restores the one that it began with, because the request may be repeated.
// 3. A cursor is unknown once the slots of the shard have changed, because its scan would miss keys.
// 4. Redis refuses no cursor, so programs store them. A cursor of another process *restarts* its scan at the first key. A
//    cursor counts the restarts, which are limited: behind a load balancer, a scan would otherwise never end.
// 5. Any other unknown cursor is refused, but only for `refusalMs`, so that a stored one does not fail for good.
import { noop } from '../../../lib/internal/base.ts'
import { CursorNumbers, restartsMax, restartsOf } from './cursor-numbers.ts'
import { type CursorOwner, CursorPool } from './cursor-pool.ts'

/** The attempt in which a SCAN runs. */
export interface CursorAttempt {
  /** @see Keyspace.scriptRun */
  readonly scriptRun: number
  readonly workspace: { afterWrite(written: () => void, undone: () => void): void }
}

const finalAttempt: CursorAttempt = { scriptRun: 0, workspace: { afterWrite: noop } }

type Pool = CursorPool<Position>

interface Scan {
  /** The cursor that its last step began with. */
  used: string | undefined
  /** The least recently used first. */
  earlier: Set<Position> | undefined
}

interface Step {
  readonly scan: Scan
  readonly scriptRun: number
  /** The pool for the cursor that it returns. */
  readonly pool: Pool
  returned: string | undefined
}

interface Position extends CursorOwner {
  readonly cursor: string
  readonly next: string
  /** The step that has made it. */
  readonly step: Step
  /** @see Ownership.stamp */
  readonly stamp: string | undefined
  pool: Pool | undefined
  isUsed: boolean
}

const earlierMax = 10_000
const earlierOfScanMax = 1_000
const refusalMs = 60_000
const refusalsMax = 1_000

export class CursorTable {
  readonly #numbers: CursorNumbers
  readonly #positions = new Map<string, Position>()
  readonly #latest: Pool
  readonly #spare: Pool
  /** Finished scans keep it full. A connection that a whole program shares still needs room for several long scans. */
  readonly #earlier: Pool = new CursorPool(earlierMax, 0.5)
  /** When each cursor was first refused, the oldest first. */
  readonly #refusals = new Map<string, number>()
  #wasFull = false

  /** `random` returns a number from 0 to below 1. */
  constructor(random: () => number, { cursorsMax }: { readonly cursorsMax: number }) {
    this.#numbers = new CursorNumbers(random)
    this.#latest = new CursorPool(cursorsMax)
    this.#spare = new CursorPool(cursorsMax)
  }

  /** The key at which the scan continues; undefined if the user has no such cursor. */
  find({ user }: CursorOwner, cursor: string, stamp?: string): Buffer | undefined {
    const position = this.#known(user, cursor, stamp)
    if (position === undefined) return undefined
    this.#move(position, position.pool)
    return Buffer.from(position.next, 'latin1')
  }

  /** The error for a cursor that `find` does not know; undefined if its scan begins again. */
  refusalOf(cursor: string, nowMs: number): string | undefined {
    const isOwn = this.#positions.has(cursor) || this.#numbers.isRecent(cursor)
    if (!isOwn && restartsOf(cursor) < restartsMax) return undefined
    const sinceMs = this.#refusals.get(cursor) ?? nowMs
    this.#refusals.set(cursor, sinceMs)
    if (this.#refusals.size > refusalsMax) this.#refusals.delete(this.#refusals.keys().next().value as string)
    if (nowMs - sinceMs >= refusalMs) return undefined
    return `unknown cursor, start again from 0${this.#wasFull ? ', or raise limits.cursors' : ''}`
  }

  /**
   * Returns the cursor of a scan that continues at `next`, or 0 if it has no `next`. `before` is the cursor of the
   * current request, unless that is 0.
   */
  add(
    owner: CursorOwner,
    next: Buffer | undefined,
    before: string | undefined,
    stamp?: string,
    attempt = finalAttempt
  ): string {
    const { id, user } = owner
    const from = this.#known(user, before, stamp)
    if (from === undefined && next === undefined) return '0'
    const isInRun = attempt.scriptRun !== 0 && from?.step.scriptRun === attempt.scriptRun
    const step = isInRun && !from.isUsed ? from.step : this.#newStep(from, isInRun, attempt)
    if (from !== undefined) this.#use(from, !isInRun, next === undefined)
    if (next !== undefined) {
      const restarts = before === undefined ? 0 : (restartsOf(before) + Number(from === undefined)) % (restartsMax + 1)
      const cursor = this.#numbers.next(restarts, this.#positions)
      step.returned = cursor
      const text = next.toString('latin1')
      this.#move({ id, user, cursor, next: text, step, stamp, pool: undefined, isUsed: false }, step.pool)
    }
    this.#shrink(owner)
    return next === undefined ? '0' : (step.returned as string)
  }

  /** `isInRun`: the same run of a script has made `from`, so a repetition does not need it. */
  #newStep(from: Position | undefined, isInRun: boolean, { scriptRun, workspace }: CursorAttempt): Step {
    const scan = from?.step.scan ?? { used: undefined, earlier: undefined }
    const isFirstUse = from?.isUsed !== true
    const step: Step = { scan, scriptRun, pool: isFirstUse ? this.#latest : this.#spare, returned: undefined }
    const restored = isInRun ? undefined : from
    workspace.afterWrite(noop, () => {
      const returned = this.#at(step.returned)
      if (returned !== undefined) this.#move(returned, undefined)
      if (restored !== undefined) this.#restore(restored, isFirstUse)
    })
    return step
  }

  #use(from: Position, beginsStep: boolean, endsScan: boolean): void {
    const { scan } = from.step
    const used = this.#at(scan.used)
    from.isUsed = true
    if ((beginsStep || endsScan) && used?.pool === this.#spare) this.#move(used, this.#earlier)
    if (beginsStep) scan.used = from.cursor
    this.#move(from, beginsStep && !endsScan ? this.#spare : this.#earlier)
  }

  /** The position returns even if the step has displaced it, as a script with very many SCANs does. */
  #restore(position: Position, isUnused: boolean): void {
    if (isUnused) position.isUsed = false
    this.#move(position, position.isUsed ? this.#spare : position.step.pool)
    this.#shrink(position)
  }

  #shrink(owner: CursorOwner): void {
    const latest = this.#latest
    const spare = this.#spare
    const earlier = this.#earlier
    while (spare.weight > 0 && latest.weight + spare.weight > latest.weightMax)
      this.#move(spare.victimFor(owner), earlier)
    this.#wasFull ||= latest.weight > latest.weightMax
    for (const pool of [latest, earlier])
      while (pool.weight > pool.weightMax) this.#move(pool.victimFor(owner), undefined)
  }

  /** Makes the position the most recently used one of the pool. Without a pool, it leaves the table. */
  #move(position: Position, pool: Pool | undefined): void {
    const { scan } = position.step
    position.pool?.delete(position)
    scan.earlier?.delete(position)
    position.pool = pool
    pool?.add(position)
    if (pool === undefined) this.#positions.delete(position.cursor)
    else this.#positions.set(position.cursor, position)
    if (pool !== this.#earlier) return
    scan.earlier ??= new Set()
    if (scan.earlier.add(position).size > earlierOfScanMax)
      this.#move(scan.earlier.values().next().value as Position, undefined)
  }

  #known(user: string, cursor: string | undefined, stamp: string | undefined): Position | undefined {
    const position = this.#at(cursor)
    return position?.user === user && position.stamp === stamp ? position : undefined
  }

  #at(cursor: string | undefined): Position | undefined {
    return cursor === undefined ? undefined : this.#positions.get(cursor)
  }
}
