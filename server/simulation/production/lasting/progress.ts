// The checks of progress under lasting conditions.
import { Violation } from '../../violation.ts'
import type { ProductionCluster } from '../cluster.ts'
import type { ProductionNode } from '../node.ts'
import type { Load } from './load.ts'

/** While a majority works, writes go on and terms stay few. */
export class Availability {
  readonly #cluster: ProductionCluster
  readonly #load: Load
  readonly #syncMs: number
  readonly #electionMs: number
  readonly #firstTerm: number
  #termsMax = 0
  /** The last term whose leader was short of space. */
  #shortTerm = 0
  /** The time until which a pause of the writes has a reason. */
  #excusedUntilMs: number

  constructor(cluster: ProductionCluster, load: Load, syncMs: number, electionMs: number) {
    this.#cluster = cluster
    this.#load = load
    this.#syncMs = syncMs
    this.#electionMs = electionMs
    this.#firstTerm = this.#term
    this.#excusedUntilMs = cluster.scheduler.nowMs
  }

  get #term(): number {
    return Math.max(...this.#cluster.nodes.map(({ term }) => term))
  }

  /** A write may wait for a running sync and its own, on the leader and on a follower, and for a new log file. */
  get pauseMsMax(): number {
    return 1_500 + 6 * this.#syncMs
  }

  /** Allows further terms, but no pause. */
  allowTerms(count: number): void {
    this.#termsMax += count
  }

  /** Allows an election, by default with two split votes. Each round takes a timeout, and the syncs of a term and a vote. */
  allowElection(afterMs = 0, terms = 3): void {
    this.#termsMax += terms
    this.allowPause(afterMs + 3 * (2 * this.#electionMs + 3 * this.#syncMs))
  }

  /** Allows a pause, but no further term. */
  allowPause(ms: number): void {
    this.#excusedUntilMs = Math.max(this.#excusedUntilMs, this.#cluster.scheduler.nowMs + ms)
  }

  check(): void {
    const { leader } = this.#cluster
    // Such a leader hands over to a member with room.
    if (leader?.member?.isShortOfSpace === true && leader.term > this.#shortTerm) {
      this.#shortTerm = leader.term
      this.#termsMax++
    }
    const terms = this.#term - this.#firstTerm
    if (terms > this.#termsMax)
      throw new Violation('terms stay few', `There were ${terms} new terms, and a reason for ${this.#termsMax}.`)
    const { acknowledgedAtMs, lastError } = this.#load
    const { nowMs } = this.#cluster.scheduler
    if (nowMs - Math.max(acknowledgedAtMs, this.#excusedUntilMs) <= this.pauseMsMax) return
    const sentence = `A majority works, and no write was acknowledged for ${nowMs - acknowledgedAtMs} ms. ${lastError}`
    throw new Violation('writes go on', sentence.trim())
  }
}

/** The manual says that a leader steps down after this many election timeouts in which its entries do not arrive. */
export const stalledTimeouts = 6

/** How many leaders can give way within this many election timeouts, if each member waits twice as long as it did before. */
export function stalledLeadersMax(members: number, timeouts: number): number {
  let leaders = -1
  for (let left = timeouts; left >= 0; left -= stalledTimeouts * 2 ** Math.floor(leaders / members)) leaders++
  return leaders
}

/** Covers the headers of messages, the writes of the clients, and what is on its way when a process ends. */
const slackBytes = 128 << 10

/** A member catches up with at most twice the bytes that it needs, and gets few tables twice. */
export class CatchUp {
  readonly #cluster: ProductionCluster
  readonly #load: Load
  readonly #node: ProductionNode
  readonly #lackedBytes: number
  readonly #before: { readonly log: number; readonly snapshots: number; readonly written: number }
  /** How many times the size of a snapshot may be sent. */
  snapshotsMax = 1.25
  #lostBytesMax = 0

  /** `lackedBytes`: the writes that the member has missed if the log has to hold them, and otherwise the tables. */
  constructor(cluster: ProductionCluster, load: Load, node: ProductionNode, lackedBytes: number) {
    this.#cluster = cluster
    this.#load = load
    this.#node = node
    this.#lackedBytes = lackedBytes
    this.#before = { ...cluster.bandwidth.bytesTo(node.id), written: load.writtenBytes }
  }

  get neededBytes(): number {
    return this.#lackedBytes + this.#load.writtenBytes - this.#before.written
  }

  get snapshotBytes(): number {
    return this.#cluster.bandwidth.bytesTo(this.#node.id).snapshots - this.#before.snapshots
  }

  get sentBytes(): number {
    return this.snapshotBytes + this.#cluster.bandwidth.bytesTo(this.#node.id).log - this.#before.log
  }

  /** A receiver writes a table in pieces of 2 MiB. The tables here are smaller, so a kill may cost a whole table. */
  noteKill(): void {
    const tables = this.#cluster.nodes.flatMap(({ member }) => member?.version.levels.flat() ?? [])
    this.#lostBytesMax += Math.max(0, ...tables.map(({ fileBytes }) => fileBytes))
  }

  check(): void {
    const { sentBytes, neededBytes, snapshotBytes } = this
    const { id } = this.#node
    if (sentBytes > 2 * neededBytes + slackBytes)
      throw new Violation('catching up is economical', `Node ${id} needs ${neededBytes} bytes, and got ${sentBytes}.`)
    const { largestSnapshotBytes } = this.#cluster
    const bytesMax = Math.max(this.snapshotsMax * largestSnapshotBytes, largestSnapshotBytes + this.#lostBytesMax)
    if (snapshotBytes <= bytesMax + slackBytes) return
    throw new Violation(
      'catching up is economical',
      `Node ${id} got ${snapshotBytes} bytes of tables, and the largest snapshot has ${largestSnapshotBytes}.`
    )
  }
}
