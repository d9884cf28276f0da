// One simulation of production code: the server's members with the engine's logs and tables on disks in memory,
// clients, and faults from a seed. It ends with the first violation, or after these phases:
//
//   faults     clients work while faults start and end, or under lasting conditions (lasting/)
//   recovery   all faults have ended: within a time limit a leader is elected, all nodes catch up, all clients are served
//   steady     clients work until the simulation has the requested length
//   outage     clients stop writing and all machines lose power at once: a leader must be elected and serve reads
//   agreement  all nodes must have the same entries, including all acknowledged ones, and sound collections
//   histories  the histories of the clients must be linearizable
//
// All promises are settled between two events, and nothing runs in parallel. So the same options give the same
// simulation, the same bytes on every disk and the same trace hash.
import { Cache } from '../cache.ts'
import { Clients } from '../clients.ts'
import { Collections } from '../collections.ts'
import { ExpiringFields } from '../expiring-fields.ts'
import { checkHistories, checkVerdicts } from '../histories.ts'
import { classOf, drawPlan, type Fault } from '../plan.ts'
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
import type { Trace } from '../trace.ts'
import { Transactions } from '../transactions.ts'
import { checkContents, digestOf, hasConverged, verifyCollectionsOf } from './agreement.ts'
import { ProductionCluster } from './cluster.ts'
import { connectTo, type NodeConnection } from './connection.ts'
import { ExpiryChecks } from './expiry.ts'
import { ProductionFaults } from './faults.ts'
import { Lasting } from './lasting/lasting.ts'
import { lastingClasses, settingsUnder } from './lasting/plan.ts'
import { type ProductionClass, type ProductionFaultKind, productionClasses, productionFaultKinds } from './plan.ts'
import { drawSettings } from './settings.ts'
import { VirtualTime } from './time.ts'
import { TransactionClients } from './transaction-clients.ts'

export type ProductionOptions = SimulationOptions<ProductionFaultKind>

export interface ProductionTotals {
  readonly events: number
  readonly virtualMs: number
  readonly operations: number
  readonly acknowledged: number
  /** Number of operations that went through a server, and of the transactions with WATCH among them that were executed. */
  readonly served: number
  readonly watched: number
  /** Number of elements that blocking pops have delivered. */
  readonly delivered: number
  /** Number of keys that a read has found evicted. */
  readonly evicted: number
  readonly faults: number
  readonly elections: number
  readonly powerCuts: number
  readonly kills: number
  /** Number of nodes that stopped because their disk failed. */
  readonly stops: number
  readonly snapshots: number
  /** Number of times that a node has replaced damaged tables. */
  readonly repairs: number
  /** Number of times that a node has rewritten value files. */
  readonly collections: number
  /** Number of times that a fault has hit a leader between two batches of a collection. */
  readonly interruptedBuilds: number
  /** Number of collections that were verified at the end, on all nodes together. */
  readonly verified: number
  /** Numbers of nodes that were admitted, of old copies that were recognized, and of recoveries of the cluster. */
  readonly joins: number
  readonly oldCopies: number
  readonly clones: number
  readonly recoveries: number
  /** Number of reads that have found an entry or a hash field expired. */
  readonly expired: number
  /** Under lasting conditions: the bytes that a member has needed to catch up, and that were sent to it. */
  readonly neededBytes?: number
  readonly sentBytes?: number
  /** Under lasting conditions: the number of connections that have stalled behind a large message. */
  readonly stalls?: number
  readonly applied: number
  /** Number of histories whose check was given up because the search took too long. */
  readonly undecided: number
}

export type ProductionOutcome = SimulationOutcome<ProductionTotals, ProductionFaultKind>

const acknowledgedMin = 30
const servedPerClientMin = 40
const faultsMin = 8
const searchStepsMax = 100_000
const joinUnderLoadMsMax = 29_000
/** Under many writes, the events of a phase would be used up before that time. */
const joinUnderLoadEventsMax = 170_000
/** It is far below the time limit of the agreement, because repeated appends also count against the catch-up rate. */
const lastCatchUpMs = 5_000
const faultyShare = 0.7

export function productionClassOf(seed: number, name?: string): ProductionClass {
  return classOf(productionClasses, seed, name)
}

/** Only one simulation at a time per process, because it replaces the timers of the process. */
export async function simulateProduction(options: ProductionOptions): Promise<ProductionOutcome> {
  const runner = new Runner(options, productionClasses)
  return runner.run(new ProductionScenario(runner))
}

export const lastingClassOf = (seed: number, name?: string): ProductionClass => classOf(lastingClasses, seed, name)

/** Like `simulateProduction`, with lasting conditions instead of faults. */
export async function simulateLasting(options: Omit<ProductionOptions, 'plan'>): Promise<ProductionOutcome> {
  const runner = new Runner<ProductionOptions, ProductionClass>({ ...options, plan: [] }, lastingClasses)
  return runner.run(new ProductionScenario(runner))
}

class ProductionScenario implements AsyncScenario<ProductionTotals, ProductionFaultKind> {
  readonly #options: ProductionOptions
  readonly #seedClass: ProductionClass
  readonly #scheduler: Scheduler
  readonly time: VirtualTime
  readonly #trace: Trace
  readonly cluster: ProductionCluster
  readonly #clients: Clients
  readonly #transactions: TransactionClients<NodeConnection>
  readonly #faults: ProductionFaults
  readonly #expiry: ExpiryChecks
  readonly #lasting: Lasting | undefined
  #undecided = 0
  #verified = 0

  constructor({ options, seedClass, random, scheduler, trace }: Runner<ProductionOptions, ProductionClass>) {
    const { plan } = options
    this.#options = options
    this.#seedClass = seedClass
    this.#scheduler = scheduler
    const conditions = seedClass.conditions?.(random.stream('conditions'))
    const settings =
      conditions === undefined
        ? drawSettings(random.stream('settings'), seedClass.tuning)
        : settingsUnder(conditions, random.stream('settings'))
    this.time = new VirtualTime(this.#scheduler, () => this.#wakeAll())
    this.#trace = trace
    this.cluster = new ProductionCluster({
      scheduler,
      time: this.time,
      trace,
      random: random.stream('cluster'),
      settings
    })
    this.#clients = new Clients(this.cluster, settings.client, random.stream('clients'))
    this.#transactions = this.#clientsOfServers(random.stream('transactions'))
    this.#expiry = new ExpiryChecks(this.cluster, random.stream('expiry'))
    const { weights } = this.#seedClass
    const drawn = plan ?? drawPlan(random.stream('faults'), productionFaultKinds, weights, settings.faultEveryMs)
    this.#faults = new ProductionFaults(this.cluster, drawn)
    this.#lasting = conditions && new Lasting(this.cluster, this.#faults.operator, conditions, random.stream('lasting'))
  }

  begunFaults(): readonly Fault<ProductionFaultKind>[] {
    return this.#faults.begun
  }

  #clientsOfServers(random: Random): TransactionClients<NodeConnection> {
    const scheduler = this.#scheduler
    const kind = this.#seedClass.tuning.workload ?? 'transactions'
    const workload = new {
      transactions: Transactions,
      collections: Collections,
      fields: ExpiringFields,
      queues: Queues,
      cache: Cache
    }[kind]({
      random,
      objectsInUse: 3,
      now: () => scheduler.events,
      nowMs: () => scheduler.nowMs,
      think: () => this.#transactions.think(),
      hasLongScripts: false,
      readsBuilds: random.stream('reads of builds').chance(50)
    })
    const connect = () => connectTo(this.cluster, random.next(), kind === 'queues')
    return new TransactionClients<NodeConnection>(workload, { scheduler, random, thinkMsMax: 20, connect })
  }

  totals(): ProductionTotals {
    const { counts, receipts, appliedLast } = this.cluster
    const { workload } = this.#transactions
    return {
      events: this.#scheduler.events,
      virtualMs: this.#scheduler.nowMs,
      operations: this.#clients.operations,
      acknowledged: receipts.size,
      served: workload.operations,
      watched: workload instanceof Transactions ? workload.counts.committed : 0,
      delivered: workload instanceof Queues ? workload.counts.delivered : 0,
      evicted: workload instanceof Cache ? workload.evicted : 0,
      verified: this.#verified,
      faults: this.#faults.happened,
      ...counts,
      ...this.#lasting?.counts,
      expired: this.#expiry.expired + (workload instanceof ExpiringFields ? workload.expired : 0),
      applied: appliedLast,
      undecided: this.#undecided
    }
  }

  async *phases(): AsyncGenerator<Phase> {
    const { steps, plan } = this.#options
    const scheduler = this.#scheduler
    const cluster = this.cluster
    await cluster.bootstrap()
    this.#clients.start()
    if (this.#seedClass.tuning.checksExpiry) this.#expiry.start()
    const { transactionClients = 0 } = this.#seedClass.tuning
    const { workload } = this.#transactions
    this.#transactions.start(transactionClients)
    const faultsEnough = Math.min(plan?.length ?? faultsMin, faultsMin)
    const isLong = (share: number): boolean =>
      scheduler.events >= steps * share &&
      (cluster.receipts.size >= acknowledgedMin * share || this.#lasting !== undefined) &&
      (workload.operations >= transactionClients * servedPerClientMin * share || this.#transactions.isStopped)
    for (const phase of this.#lasting?.phases() ?? []) {
      // Cleans up after the processes that were killed between two phases.
      await cluster.finishEvent()
      yield phase
    }
    yield until(
      'its share of writes and faults',
      () => isLong(faultyShare) && this.#faults.happened >= faultsEnough,
      Number.POSITIVE_INFINITY
    )
    this.#faults.end()
    yield* this.#recover()
    yield until('its length', () => isLong(1), Number.POSITIVE_INFINITY)
    this.#expiry.isStopped = true
    yield* this.#cutAllPower()
    for (const node of cluster.nodes) await node.scrub()
    yield until('the same state everywhere', () => hasConverged(cluster))
    this.#trace.note('contents', await checkContents(cluster))
    for (const node of cluster.nodes) this.#verified += await verifyCollectionsOf(node)
    for (const node of cluster.nodes) this.#trace.note('disk', node.id, await digestOf(node))
    // Giving up a search is acceptable here: the receipts have already checked all writes in log order.
    this.#undecided = checkHistories(this.#clients.histories, { stepsMax: searchStepsMax, mayGiveUp: true })
    // Only a fault excuses an EXEC that aborts without a write of a watched key.
    const verdict = workload.check({ abortsFreely: this.#faults.happened > 0, stepsMax: searchStepsMax })
    this.#undecided += checkVerdicts([verdict], true)
  }

  async *#recover(): AsyncGenerator<Phase> {
    const clients = this.#clients
    const cluster = this.cluster
    const completedThen = clients.completedMin
    const appliedThen = cluster.appliedLast
    const isServing = (): boolean =>
      cluster.leader !== undefined &&
      clients.completedMin > completedThen &&
      cluster.nodes.every(({ applied }) => applied >= appliedThen)
    const isWell = (): boolean => isServing() && !this.#faults.operator.isBusy
    const lateMs = this.#scheduler.nowMs + joinUnderLoadMsMax
    const lateEvents = this.#scheduler.events + joinUnderLoadEventsMax
    const isLate = (): boolean => this.#scheduler.nowMs > lateMs || this.#scheduler.events > lateEvents
    yield until('a cluster that is well again', () => isWell() || (isServing() && isLate()))
    if (isWell()) return
    // Some seeds give a learner a link that is slower than the writes, or keep less log than is written during a
    // snapshot. It must not be promoted then, but it has to be once the writes pause.
    clients.readsOnly = true
    this.#transactions.isStopped = true
    yield until('a finished change of members without writes', isWell)
    clients.readsOnly = false
  }

  async *#cutAllPower(): AsyncGenerator<Phase> {
    const clients = this.#clients
    const cluster = this.cluster
    clients.isStopped = true
    this.#transactions.isStopped = true
    yield until('an end of open operations', () => clients.isIdle && this.#transactions.isIdle)
    cluster.allowCatchUpWithin(lastCatchUpMs)
    for (const node of cluster.nodes) cluster.cutPower(node)
    // Otherwise the next event could run a job of a dead process on its disk.
    await cluster.finishEvent()
    this.#scheduler.after(100, () => {
      for (const node of cluster.nodes) cluster.restart(node)
    })
    yield until('a next leader', () => cluster.leader !== undefined)
    const completedThen = clients.completedMin
    clients.readsOnly = true
    clients.start()
    if (this.#seedClass.tuning.transactionClients !== undefined) this.#transactions.readAll()
    yield until('reads from a leader without writes', () => clients.completedMin > completedThen)
    clients.isStopped = true
    yield* this.#transactions.untilAllRead()
    yield until('an end of open reads', () => clients.isIdle && this.#transactions.isIdle)
  }

  #wakeAll(): void {
    for (const { host } of this.cluster.nodes) host.wake()
  }
}
