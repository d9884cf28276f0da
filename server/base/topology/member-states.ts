// MemberStates: the latest reports of the members about themselves, with their ages.
//
// A pause between two ticks counts as one second at most, so a member that was blocked does not consider the others silent.
import type { Condition } from './condition.ts'
import type { Position } from './position.ts'
import type { Shortage } from './shortage.ts'

interface Reports {
  readonly position: Position
  readonly condition: Condition
  readonly shortage: Shortage
}
type Kind = keyof Reports
type Row = { [K in Kind]?: { readonly report: Reports[K] | undefined; readonly atMs: number } | undefined }

/** An older report does not describe the present. */
const silentMs = 5_000
const pauseMsMax = 1_000

export class MemberStates {
  readonly #rows = new Map<number, Row>()
  #nowMs = 0
  #tickedMs: number | undefined

  /** The members of which anything is known. */
  get ids(): number[] {
    return [...this.#rows.keys()]
  }

  /** Without a report, only the age begins again. */
  note<K extends Kind>(id: number, kind: K, report: Reports[K] | undefined): void {
    this.#rows.set(id, { ...this.#rows.get(id), [kind]: { report, atMs: this.#nowMs } })
  }

  forget(id: number, kind: Kind): void {
    delete this.#rows.get(id)?.[kind]
  }

  /** The latest report, unless it is too old. */
  of<K extends Kind>(id: number, kind: K): Reports[K] | undefined {
    return this.isSilent(id, kind) ? undefined : this.last(id, kind)
  }

  last<K extends Kind>(id: number, kind: K): Reports[K] | undefined {
    return this.#rows.get(id)?.[kind]?.report as Reports[K] | undefined
  }

  /** Undefined if nothing was noted. */
  ageMs(id: number, kind: Kind): number | undefined {
    const noted = this.#rows.get(id)?.[kind]
    return noted && this.#nowMs - noted.atMs
  }

  /** Whether something was noted, but too long ago. */
  isSilent(id: number, kind: Kind): boolean {
    return (this.ageMs(id, kind) ?? 0) >= silentMs
  }

  /** A node that is no member is forgotten once its reports are too old. A condition stays until `forget`. */
  tick(monotonicMs: number, isMember: (id: number) => boolean): void {
    this.#nowMs += Math.min(monotonicMs - (this.#tickedMs ?? monotonicMs), pauseMsMax)
    this.#tickedMs = monotonicMs
    for (const [id, row] of this.#rows) {
      if (isMember(id) || row.condition !== undefined) continue
      if (Object.keys(row).every((kind) => this.isSilent(id, kind as Kind))) this.#rows.delete(id)
    }
  }
}
