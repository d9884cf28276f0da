// One simulation of the model: a cluster, clients and faults from a seed. It ends with the first violation, or after
// these phases:
//
//   faults     clients work while faults start and end
//   recovery   all faults have ended: within a time limit a leader is elected, all nodes catch up, all clients are served
//   steady     clients work until the simulation has the requested length
//   reads      clients stop writing and the leader crashes: its successor must serve reads
//   agreement  all nodes must have the same state
//   histories  the histories of the clients must be linearizable
//
// Safety is checked after every event (invariants.ts). The same options give the same simulation, event by event, and
// the same trace hash.
import { Admin } from './admin.ts'
import { Clients } from './clients.ts'
import { Cluster, type DiskMaker } from './cluster.ts'
import { Faults } from './faults.ts'
import { checkHistories } from './histories.ts'
import { classOf, drawPlan, type Fault, type FaultKind, faultKinds, type SeedClass, seedClasses } from './plan.ts'
import {
  type Phase,
  Runner,
  type SimulationOptions,
  type SimulationOutcome,
  type SyncScenario,
  until
} from './runner.ts'
import type { Scheduler } from './scheduler.ts'
import { drawSettings } from './settings.ts'

export interface ModelOptions extends SimulationOptions<FaultKind> {
  readonly makeDisk?: DiskMaker
}

export interface Totals {
  readonly events: number
  readonly virtualMs: number
  readonly operations: number
  readonly faults: number
  readonly elections: number
  readonly truncations: number
  readonly snapshots: number
  readonly crashes: number
  readonly membershipChanges: number
  readonly committed: number
}

export type ModelOutcome = SimulationOutcome<Totals, FaultKind>

const operationsMin = 200
const faultsMin = 5
const faultyShare = 0.7

export function seedClassOf(seed: number, name?: string): SeedClass {
  return classOf(seedClasses, seed, name)
}

export function simulate(options: ModelOptions): ModelOutcome {
  const runner = new Runner(options, seedClasses)
  return runner.runSync(new ModelScenario(runner))
}

class ModelScenario implements SyncScenario<Totals, FaultKind> {
  readonly #options: ModelOptions
  readonly #scheduler: Scheduler
  readonly #cluster: Cluster
  readonly #clients: Clients
  readonly #admin: Admin
  readonly #faults: Faults

  constructor({ options, seedClass, random, scheduler, trace }: Runner<ModelOptions, SeedClass>) {
    const { plan, makeDisk } = options
    this.#options = options
    this.#scheduler = scheduler
    const settings = drawSettings(random.stream('settings'), seedClass.tuning)
    this.#cluster = new Cluster({
      scheduler,
      trace,
      random: random.stream('cluster'),
      settings,
      ...(makeDisk && { makeDisk })
    })
    this.#clients = new Clients(this.#cluster, settings.client, random.stream('clients'))
    this.#admin = new Admin(this.#cluster, random.stream('admin'))
    const drawn = plan ?? drawPlan(random.stream('faults'), faultKinds, seedClass.weights, settings.faultEveryMs)
    this.#faults = new Faults(this.#cluster, this.#admin, drawn)
  }

  begunFaults(): readonly Fault<FaultKind>[] {
    return this.#faults.begun
  }

  totals(): Totals {
    const { invariants, crashes, snapshots } = this.#cluster
    const { elections, truncations, membershipChanges, committedLast } = invariants
    return {
      events: this.#scheduler.events,
      virtualMs: this.#scheduler.nowMs,
      operations: this.#clients.operations,
      faults: this.#faults.happened,
      elections,
      truncations,
      snapshots,
      crashes,
      membershipChanges,
      committed: committedLast
    }
  }

  *phases(): Generator<Phase> {
    const { steps, plan } = this.#options
    const scheduler = this.#scheduler
    const clients = this.#clients
    this.#admin.start()
    clients.start()
    const faultsEnough = plan === undefined ? faultsMin : 0
    yield until(
      'its share of operations and faults',
      () =>
        scheduler.events >= steps * faultyShare &&
        clients.operations >= operationsMin * faultyShare &&
        this.#faults.happened >= faultsEnough,
      Number.POSITIVE_INFINITY
    )
    this.#faults.end()
    yield* this.#recover()
    yield until(
      'its length',
      () => scheduler.events >= steps && clients.operations >= operationsMin,
      Number.POSITIVE_INFINITY
    )
    yield* this.#readOnly()
    yield until('the same state everywhere', () => this.#agrees())
    checkHistories(this.#clients.histories)
  }

  *#recover(): Generator<Phase> {
    const clients = this.#clients
    const { committedLast } = this.#cluster
    const completedThen = clients.completedMin
    yield until('a cluster that is well again', () => {
      const { leader, dead } = this.#cluster
      return (
        leader !== undefined &&
        this.#admin.isIdle &&
        dead.size === 0 &&
        clients.completedMin > completedThen &&
        this.#cluster.nodes.every((node) => node.leader === leader.id && node.machine.index >= committedLast)
      )
    })
  }

  *#readOnly(): Generator<Phase> {
    const clients = this.#clients
    clients.isStopped = true
    yield until('an end of open operations', () => clients.isIdle)
    const { leader } = this.#cluster
    if (leader !== undefined) {
      this.#cluster.crash(leader)
      this.#scheduler.after(100, () => this.#cluster.restart(leader.id))
    }
    yield until('a next leader', () => this.#cluster.leader !== undefined)
    const completedThen = clients.completedMin
    clients.readsOnly = true
    clients.start()
    yield until('reads from a leader without writes', () => clients.completedMin > completedThen)
    clients.isStopped = true
    yield until('an end of open reads', () => clients.isIdle)
  }

  #agrees(): boolean {
    const { leader, nodes } = this.#cluster
    return (
      leader !== undefined &&
      nodes.every(({ machine }) => machine.index === leader.commit && machine.hash === leader.machine.hash)
    )
  }
}
