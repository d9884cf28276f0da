// One simulation of a sharded cluster of production code. It ends with the first violation, or after these phases:
//
//   faults     clients work and slots move while faults start and end
//   recovery   all faults have ended: within a time limit, one more move is done while the clients work
//   rest       clients and the controller stop, and all moves must end
//   outage     all machines lose power at once, and then the clients read all their keys
//   checks     the members of a shard agree, each key is only in its shard, and the histories are linearizable

import { databaseIndexes } from '../../core/store/store.ts'
import { Collections } from '../collections.ts'
import { ExpiringFields } from '../expiring-fields.ts'
import { checkVerdicts } from '../histories.ts'
import { classOf, drawPlan, type Fault } from '../plan.ts'
import { checkContents, digestOf, hasConverged, verifyCollectionsOf } from '../production/agreement.ts'
import type { ProductionNode } from '../production/node.ts'
import { VirtualTime } from '../production/time.ts'
import { TransactionClients } from '../production/transaction-clients.ts'
import { Queues } from '../queues.ts'
import type { Random } from '../random.ts'
import {
  type AsyncScenario,
  type Phase,
  Runner,
  type SimulationOptions,
  type SimulationOutcome,
  until
} from '../runner.ts'
import type { Scheduler } from '../scheduler.ts'
import { Transactions } from '../transactions.ts'
import { Violation } from '../violation.ts'
import { ShardedCluster, shardIdOf } from './cluster.ts'
import { Controller } from './controller.ts'
import { type Hits, ShardFaults } from './faults.ts'
import type { Owners } from './owners.ts'
import { type ShardClass, type ShardFaultKind, shardClasses, shardFaultKinds, type WorkloadName } from './plan.ts'
import { Router } from './router.ts'
import { Counters } from './workloads/counters.ts'
import { Locks } from './workloads/locks.ts'
import { Registers } from './workloads/registers.ts'
import { Stock } from './workloads/stock.ts'

export type ShardOptions = SimulationOptions<ShardFaultKind>

export interface ShardTotals extends Readonly<Hits> {
  readonly events: number
  readonly virtualMs: number
  readonly operations: number
  readonly redirects: number
  readonly putBacks: number
  readonly faults: number
  readonly movesDone: number
  readonly movesAborted: number
  /** The groups from snapshots that have given up slots, and those that were suspended. */
  readonly outdated: number
  readonly suspended: number
  /** The numbers of keys and of collections that were checked at the end, on all nodes together. */
  readonly keys: number
  readonly verified: number
  /** Number of histories whose check was given up because the search took too long. */
  readonly undecided: number
}

export type ShardOutcome = SimulationOutcome<ShardTotals, ShardFaultKind>

const workloads = {
  registers: Registers,
  counters: Counters,
  locks: Locks,
  stock: Stock,
  transactions: Transactions,
  collections: Collections,
  queues: Queues,
  fields: ExpiringFields
}
const faultsMin = 4
const faultEveryMs = 200
const searchStepsMax = 100_000

export const shardClassOf = (seed: number, name?: string): ShardClass => classOf(shardClasses, seed, name)

/** Only one simulation at a time per process, because it replaces the timers of the process. */
export async function simulateShards(options: ShardOptions): Promise<ShardOutcome> {
  const runner = new Runner(options, shardClasses)
  return runner.run(new ShardScenario(runner))
}

class ShardScenario implements AsyncScenario<ShardTotals, ShardFaultKind> {
  readonly #options: ShardOptions
  readonly #seedClass: ShardClass
  readonly #random: Random
  readonly #scheduler: Scheduler
  readonly time: VirtualTime
  readonly cluster: ShardedCluster
  readonly #controller: Controller
  readonly #faults: ShardFaults
  readonly #clients: TransactionClients<Router>[] = []
  readonly #counts = { redirects: 0, keys: 0, verified: 0, undecided: 0 }

  constructor({ options, seedClass, random, scheduler, trace }: Runner<ShardOptions, ShardClass>) {
    const { plan } = options
    this.#scheduler = scheduler
    this.#options = options
    this.#seedClass = seedClass
    this.#random = random
    this.time = new VirtualTime(scheduler, () => {
      for (const { nodes } of this.cluster.allGroups) for (const { host } of nodes) host.wake()
    })
    this.cluster = new ShardedCluster({ scheduler, time: this.time, trace, random, seedClass })
    this.#controller = new Controller(this.cluster, random.stream('controller'))
    const drawn = plan ?? drawPlan(random.stream('faults'), shardFaultKinds, seedClass.weights, faultEveryMs)
    this.#faults = new ShardFaults(this.cluster, this.#controller, drawn)
  }

  begunFaults(): readonly Fault<ShardFaultKind>[] {
    return this.#faults.timetable.begun
  }

  obstacles(): readonly string[] {
    return this.cluster.obstacles()
  }

  totals(): ShardTotals {
    const { owners } = this.cluster
    return {
      events: this.#scheduler.events,
      virtualMs: this.#scheduler.nowMs,
      operations: this.#clients.reduce((sum, { workload }) => sum + workload.operations, 0),
      putBacks: this.cluster.calls.putBacks,
      faults: this.#faults.timetable.happened,
      movesDone: owners.count('done'),
      movesAborted: owners.count('aborted'),
      ...(this.cluster.disks?.counts ?? { outdated: 0, suspended: 0 }),
      ...this.#faults.hits,
      ...this.#counts
    }
  }

  async *phases(): AsyncGenerator<Phase> {
    const { steps } = this.#options
    const scheduler = this.#scheduler
    const { owners } = this.cluster
    await this.cluster.bootstrap()
    yield until('a record in each shard', () => owners.ranges.length > 0)
    for (const [name, count] of Object.entries(this.#seedClass.clients)) this.#startClients(name as WorkloadName, count)
    void this.#controller.run()
    // An aimed fault may wait for a step that no move reaches.
    const isLong = (): boolean => scheduler.events >= steps * (this.#faults.timetable.happened < faultsMin ? 3 : 1)
    yield until('its share of faults', isLong, Number.POSITIVE_INFINITY)
    this.#faults.end()
    const doneThen = owners.count('done')
    yield until('a complete move without faults', () => owners.count('done') > doneThen)
    this.#controller.isStopped = true
    for (const clients of this.#clients) clients.isStopped = true
    yield until('an end of all moves and operations', () => this.#isAtRest())
    yield* this.#cutAllPower()
    await this.#check()
  }

  #startClients(name: WorkloadName, count: number): void {
    const cluster = this.cluster
    const scheduler = this.#scheduler
    const random = this.#random.stream(name)
    const workload = new workloads[name]({
      random,
      cluster,
      scheduler,
      isSharded: true,
      objectsInUse: 3,
      bulkCount: cluster.bulkCount,
      hasLongScripts: false,
      now: () => scheduler.events,
      nowMs: () => scheduler.nowMs,
      // Some watches last while their slot moves there and back.
      think: () => scheduler.pass(random.between(1, random.chance(20) ? 600 : 20))
    })
    const onRedirect = (): void => void this.#counts.redirects++
    const connect = (): Router => new Router({ cluster, random, readsToEnd: name === 'queues', onRedirect })
    const clients = new TransactionClients<Router>(workload, {
      scheduler,
      random,
      thinkMsMax: random.oneOf([30, 80]),
      connect
    })
    this.#clients.push(clients)
    clients.start(count)
  }

  #isAtRest(): boolean {
    const { owners, groups, disks } = this.cluster
    if (disks?.isAtRest === false) return false
    return owners.running.length === 0 && this.#clients.every(({ isIdle }) => isIdle) && groups.every(hasConverged)
  }

  async *#cutAllPower(): AsyncGenerator<Phase> {
    const { groups } = this.cluster
    for (const group of groups) for (const node of group.nodes) group.cutPower(node)
    await this.cluster.finishEvent()
    for (const group of groups) for (const node of group.nodes) group.restart(node)
    yield until('a next leader in each shard', () => groups.every(hasConverged))
    for (const clients of this.#clients) clients.readAll()
    for (const clients of this.#clients) yield* clients.untilAllRead()
    yield until('an end of the last reads', () => this.#isAtRest())
  }

  async #check(): Promise<void> {
    const { groups, nodes, owners, trace } = this.cluster
    for (const group of groups) trace.note('contents', await checkContents(group))
    for (const node of nodes) {
      this.#counts.keys += await checkPlacement(node, owners)
      this.#counts.verified += await verifyCollectionsOf(node)
      trace.note('disk', node.id, await digestOf(node))
    }
    const verdicts = this.#clients.map(({ workload }) => workload.check({ stepsMax: searchStepsMax }))
    this.#counts.undecided = checkVerdicts(verdicts, true)
  }
}

/**
 * The final check of the stored keys, after all moves have ended. It reads the databases themselves, so it also sees
 * the keys that a server hides. Throws if a node stores a key of another shard. Returns the number of its keys.
 */
async function checkPlacement({ id, member, store, host }: ProductionNode, owners: Owners): Promise<number> {
  if (member === undefined || store === undefined) throw new Error(`Node ${id} is down.`)
  const { database } = member
  const spaces = databaseIndexes
    .map((index) => store.databases.nameOf(index))
    .map((name) => (name === '' ? database : database.space<Buffer, Buffer>(name)))
  const keys = (await host.drain(Promise.all(spaces.map((space) => space.keys({ collections: true }).all())))).flat()
  for (const key of keys) {
    const { shardId } = owners.rangeOf(key)
    if (shardId !== shardIdOf(id))
      throw new Violation('each key is in one shard', `Node ${id} stores ${key}, which belongs to shard ${shardId}.`)
  }
  return keys.length
}
