// Condition: whether a member works, and which members it does not reach. health/conditions.ts exchanges these reports.
import { type Fields, fieldsOf, isCount } from '../../../lib/internal/base.ts'

/** Why a member does not store writes in time. `stale` is also the effect of each of the others. */
const troubles = ['damaged', 'stopped', 'stalled', 'stale'] as const
export type Trouble = (typeof troubles)[number]

/** A lookup of the name of the member `id` that is slow or has failed. */
export interface TroubledLookup {
  readonly id: string
  readonly isSlow: boolean
  readonly ms: number
}

export interface Condition {
  /** `silent`: the member is connected and sends no reports, because it hangs or does not serve yet. */
  readonly trouble?: Trouble | 'silent' | undefined
  /** The ids of the members to which it has no connection. */
  readonly unreachable: readonly string[]
  readonly lookups: readonly TroubledLookup[]
  /** What is wrong with its certificates. */
  readonly certificate?: string | undefined
}

const listIn = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : [])

export const conditionIn = ({ trouble, unreachable, lookups, certificate }: Fields): Condition => ({
  // A later version may know further troubles.
  trouble: trouble === undefined ? undefined : (troubles.find((known) => known === trouble) ?? 'stale'),
  certificate: typeof certificate === 'string' ? certificate : undefined,
  unreachable: listIn(unreachable).filter((id) => typeof id === 'string'),
  lookups: listIn(lookups)
    .map(fieldsOf)
    .flatMap(({ id, isSlow, ms }) => (typeof id === 'string' && isCount(ms) ? { id, isSlow: isSlow === true, ms } : []))
})
