// The jumps of a writer's clock, as the headers of log objects list them. A *setback* is a jump back. The time between
// two writers counts as a jump too, because neither of them has seen it pass.

import type { Chain } from './chain.ts'
import type { Jump, LogObjectHeader } from './log-object.ts'

type Step = Pick<Jump, 'fromMs' | 'toMs'>

/** Smaller differences between clocks are ignored. */
export const toleranceMs = 1000
/** Slow requests and restarts do not explain a difference of this size. */
export const largeJumpMs = 60_000
const dayMs = 86_400_000
const forwardJumpsMax = 4

/** Negative for a setback. */
export const sizeOf = ({ fromMs, toMs }: Step): number => toMs - fromMs
export const isSetback = (jump: Step): boolean => sizeOf(jump) < 0

/** Whether a setback of about the same size precedes or follows a jump forward. The skipped time has not passed then. */
export function isReversed(forward: Step, others: readonly Step[]): boolean {
  const ms = sizeOf(forward)
  return others.some(
    (back) => Math.abs(ms + sizeOf(back)) <= ms / 10 && Math.abs(forward.toMs - back.fromMs) <= Math.max(ms, dayMs)
  )
}

/** Most jumps forward are restarts. The latest ones are kept, because a setback may still reverse them. */
export function worthKeeping<One extends Step>(jumps: readonly One[]): One[] {
  const dropped = jumps.filter((jump) => !isSetback(jump) && !isReversed(jump, jumps)).slice(0, -forwardJumpsMax)
  return jumps.filter((jump) => !dropped.includes(jump))
}

/** The jumps up to a log object, the oldest first. Those of pruned log objects may be missing. */
export async function jumpsUpTo(chain: Chain, { clock }: LogObjectHeader): Promise<Jump[]> {
  const jumps = [...(clock?.jumps ?? [])]
  for (let earlier = clock?.earlier ?? 0; earlier > 0 && (await chain.has(earlier));) {
    const { link } = await chain.read(earlier)
    jumps.unshift(...(link.clock?.jumps ?? []))
    earlier = link.clock?.earlier ?? 0
  }
  return jumps
}
