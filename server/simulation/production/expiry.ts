// ExpiryChecks: writes entries that expire soon, reads them on all nodes in every way, and checks three guarantees:
//
// 1. Log time never passes the time that a majority of the clocks has shown.
// 2. A node reports an entry as missing only after it has applied a record whose time has reached the expiry.
// 3. Under one leader, an entry does not outlive its time by more than the slower speed of log time explains.
import type { ClusterMember } from '../../cluster/member/member.ts'
import type { Random } from '../random.ts'
import { Violation } from '../violation.ts'
import type { ProductionCluster } from './cluster.ts'
import { epochMs, type ProductionNode } from './node.ts'
import { clockSkewMsMax } from './settings.ts'

interface Expiring {
  readonly key: Buffer
  /** In log time. */
  readonly expiresAt: number
  readonly term: number
  /** When each process has first returned the entry. */
  readonly seenMs: Map<ClusterMember, number>
}

const stepMs = 15
const ttlMs = 180
const lifeMsMax = ttlMs / 0.9 + 2
/** Reads choose among this many of the latest entries. */
const keptMax = 4
/** How far the estimate of a clock may be ahead of it after a delayed message (cluster/member/time/peer-clocks.ts). */
const estimateMsMax = 1_000

type Read = (store: ClusterMember, key: Buffer) => Promise<unknown>

/** Each resolves with undefined if the key is missing. */
const reads: readonly [Read, ...Read[]] = [
  async (store, key) => (await store.getMany([key]))[0],
  async (store, key) => (await store.getEntries([key]))[0],
  (store, key) => store.decide({ keys: [key], decide: (view) => view.get(key) }),
  async (store, key) => {
    const pinned = store.pin()
    return (await pinned.getEntries?.([key]).finally(() => pinned.close()))?.[0]
  }
]

export class ExpiryChecks {
  readonly #cluster: ProductionCluster
  readonly #random: Random
  #entries: Expiring[] = []
  #written = 0
  isStopped = false
  /** The number of reads that have found an entry expired. */
  expired = 0

  constructor(cluster: ProductionCluster, random: Random) {
    this.#cluster = cluster
    this.#random = random
  }

  start(): void {
    const { scheduler, nodes, leader } = this.#cluster
    if (this.isStopped) return
    scheduler.after(stepMs, () => this.start())
    for (const node of nodes) this.#checkTime(node)
    const node = nodes[this.#random.between(0, nodes.length - 1)]
    const entry = this.#entries[this.#random.between(0, keptMax - 1)]
    if (this.#random.chance(10)) leader?.operate((store) => this.#write(store))
    else if (entry !== undefined) node?.operate((store) => this.#read(node, store, entry))
  }

  #checkTime({ id, member }: ProductionNode): void {
    const { scheduler, majorityJumpMs } = this.#cluster
    const aheadMs = (member?.applied.timeMs ?? 0) - (epochMs + scheduler.nowMs + clockSkewMsMax + majorityJumpMs)
    if (aheadMs > estimateMsMax) this.#broken(`Log time on node ${id} is ${aheadMs} ms ahead of any majority.`)
  }

  #write(store: ClusterMember): void {
    const key = Buffer.from(`expiring ${this.#written++}`)
    const written = store.decide<Expiring>({
      keys: [],
      decide: (view) => {
        view.put(key, key, view.nowMs + ttlMs)
        return {
          key,
          expiresAt: view.nowMs + ttlMs + store.time.leadMs,
          term: store.raftStatus.term,
          seenMs: new Map()
        }
      }
    })
    written.then((entry) => {
      this.#entries = [entry, ...this.#entries].slice(0, keptMax)
    }, ignore)
  }

  #read({ id, member }: ProductionNode, store: ClusterMember, { key, expiresAt, term, seenMs }: Expiring): void {
    const { scheduler } = this.#cluster
    const ageMs = scheduler.nowMs - (seenMs.get(store) ?? scheduler.nowMs)
    const check = (found: unknown): void => {
      if (found === undefined) {
        this.expired++
        const earlyMs = expiresAt - (member?.applied.timeMs ?? 0)
        if (earlyMs > 0) this.#broken(`Node ${id} lacks "${key}" ${earlyMs} ms before log time reaches its expiry.`)
      } else if (!seenMs.has(store)) seenMs.set(store, scheduler.nowMs)
      else if (ageMs > lifeMsMax && store.raftStatus.term === term)
        this.#broken(`Node ${id} returns "${key}" after ${ageMs} ms, which was written for ${ttlMs} ms.`)
    }
    this.#random.oneOf(reads)(store, key).then(check, ignore)
  }

  #broken(sentence: string): void {
    this.#cluster.broken(new Violation('entries expire by log time', sentence))
  }
}

/** Requests may fail during faults. */
const ignore = (): void => {}
