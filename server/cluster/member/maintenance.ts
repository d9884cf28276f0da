// Maintenance: the periodic tasks of a member. It repeats the first campaign of a new cluster, and transfers leadership
// away from a member with a damaged table.
import { none, type ProgressStatus } from '../raft/types.ts'
import type { Driver } from './driver.ts'
import type { Leadership } from './leadership.ts'

export interface MaintenanceContext {
  readonly driver: Driver
  readonly leadership: Leadership
  readonly electionTicks: number
  readonly isDamaged: () => boolean
  /** @see rankSuccessors */
  readonly successors: () => readonly ProgressStatus[]
}

/** Ticks between two campaigns of a new cluster: the other nodes may not be members yet at the first one. */
const firstCampaignTicks = 4

export class Maintenance {
  readonly #context: MaintenanceContext
  #isFirstCampaigner = false
  #ticks = 0
  /** For how long this member has led with a damaged table. */
  #damagedTicks = 0

  constructor(context: MaintenanceContext) {
    this.#context = context
  }

  /** Campaigns repeatedly until the new cluster has a leader. */
  campaignFirst(): void {
    this.#isFirstCampaigner = true
    this.#context.driver.campaign()
  }

  tick(): void {
    const { driver, leadership } = this.#context
    if (leadership.leader !== none) this.#isFirstCampaigner = false
    else if (this.#isFirstCampaigner && this.#ticks % firstCampaignTicks === 0) {
      // Answers to an earlier pre-vote still count. A candidate would lose its votes by a new term, so it waits.
      if (driver.status.role !== 'candidate' && !driver.awaitsVotes) driver.campaign()
    }
    this.#ticks++
    if (this.#context.isDamaged()) this.#leaveLeadership()
  }

  /** A successor takes over. If none does within an election timeout, the cluster elects another leader. */
  #leaveLeadership(): void {
    const { driver, electionTicks } = this.#context
    this.#damagedTicks = driver.status.role === 'leader' ? this.#damagedTicks + 1 : 0
    if (this.#damagedTicks > electionTicks) driver.stepDown()
    else this.#transfer()
  }

  #transfer(): void {
    const { driver, successors } = this.#context
    const { role, transferee } = driver.status
    if (role !== 'leader' || transferee !== none) return
    const [best] = successors()
    if (best?.isActive === true) driver.transferLeader(best.id)
  }
}
