// The components of an open database that the calls of collections use.

import type { WakeSignal } from '../../base/clock.ts'
import type { Emit } from '../../base/events.ts'
import type { RestClock } from '../../base/rest.ts'
import type { CrashGuard } from '../../disk/crash-guard.ts'
import type { Pins, Point } from '../../engine/read/pins.ts'
import type { Turn } from '../../engine/read/turn.ts'
import type { Health } from '../../engine/tree/health.ts'
import type { Decisions } from '../../engine/write/decisions.ts'
import type { Spaces } from '../../engine/write/spaces/spaces.ts'
import type { SourceContext } from '../../engine/write/workspace/stored-source.ts'
import type { Environment } from '../../options/options.ts'

export interface CollectionsContext extends SourceContext {
  readonly environment: Environment
  readonly spaces: Spaces
  readonly decisions: Decisions
  readonly transactions: { isContested(spaceName: string, key: Uint8Array): boolean }
  readonly health: Health
  readonly log: { readonly changes: WakeSignal }
  readonly restClock: RestClock
  readonly pins: Pins
  readonly turn: Turn
  readonly crashGuard: CrashGuard
  readonly orphanGcPasses: Set<Promise<void>>
  readonly emit: Emit
  readonly isClosed: boolean
  readonly shortRun: { readonly isFinishing: boolean }
  /** The sequence and time for a snapshot of the latest state. */
  now(): Point
}
