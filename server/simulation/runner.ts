// The runner of all three kinds of simulation. A Scenario builds a cluster with clients and faults, and yields its
// phases. The runner executes events until each phase has reached its goal, and reports the first violation.
import { classOf, type Fault } from './plan.ts'
import { Random } from './random.ts'
import { Scheduler } from './scheduler.ts'
import { Trace, type TraceListener } from './trace.ts'
import { reportOf, Violation, type ViolationReport } from './violation.ts'

export interface SimulationOptions<Kind extends string> {
  readonly seed: number
  /** Minimum number of events. */
  readonly steps: number
  /** Replaces the faults that the seed generates. */
  readonly plan?: readonly Fault<Kind>[]
  /** Replaces the class of the seed. */
  readonly seedClass?: string
  readonly listener?: TraceListener
}

export interface SimulationOutcome<Totals, Kind extends string> {
  readonly seed: number
  readonly seedClass: string
  readonly steps: number
  readonly traceHash: string
  readonly totals: Totals
  /** The faults that have started. A simulation with this plan is identical. */
  readonly plan: readonly Fault<Kind>[]
  readonly violation?: ViolationReport
}

export interface Phase {
  /** Completes the sentence "There was not …" of a liveness violation. */
  readonly goal: string
  readonly isReached: () => boolean
  readonly withinMs: number
}

export const until = (goal: string, isReached: () => boolean, withinMs = 30_000): Phase => ({
  goal,
  isReached,
  withinMs
})

interface Scenario<Totals, Kind extends string> {
  begunFaults(): readonly Fault<Kind>[]
  totals(): Totals
  /** Sentences that may explain a liveness violation. */
  obstacles?(): readonly string[]
}

/** The model, in which an event is one synchronous call. */
export interface SyncScenario<Totals, Kind extends string> extends Scenario<Totals, Kind> {
  phases(): Iterable<Phase>
}

/** Production code, in which an event also includes the promises and callbacks that follow from its call. */
export interface AsyncScenario<Totals, Kind extends string> extends Scenario<Totals, Kind> {
  readonly time: { runPending(): Promise<void>; end(): void }
  readonly cluster: { finishEvent(): Promise<void>; end(): Promise<void> }
  phases(): AsyncIterable<Phase>
}

/**
 * More than `factor` times the requested events mean an endless exchange of messages. Short simulations count as
 * `stepsMin` steps, because each has to reach some operations and faults. The first limit is for a whole simulation,
 * and the second one for each phase.
 */
const eventLimits = { sync: { factor: 20, stepsMin: 5_000 }, async: { factor: 60, stepsMin: 3_000 } } as const
/** The goal of a phase is checked once in this many events. */
const checkEvery = 16

export class Runner<Options extends SimulationOptions<string>, Class extends { readonly name: string }> {
  readonly options: Options
  readonly seedClass: Class
  readonly random: Random
  readonly scheduler = new Scheduler()
  readonly trace: Trace

  constructor(options: Options, classes: readonly Class[]) {
    this.options = options
    this.seedClass = classOf(classes, options.seed, options.seedClass)
    this.random = new Random(options.seed)
    this.trace = new Trace(this.scheduler, options.listener)
  }

  runSync<Totals, Kind extends string>(scenario: SyncScenario<Totals, Kind>): SimulationOutcome<Totals, Kind> {
    try {
      for (const phase of scenario.phases()) for (const _ of this.#events(phase, 'sync'));
      return this.#outcome(scenario)
    } catch (error) {
      return this.#failure(scenario, error)
    }
  }

  async run<Totals, Kind extends string>(
    scenario: AsyncScenario<Totals, Kind>
  ): Promise<SimulationOutcome<Totals, Kind>> {
    const { time, cluster } = scenario
    try {
      for await (const phase of scenario.phases()) {
        for (const _ of this.#events(phase, 'async')) {
          await time.runPending()
          await cluster.finishEvent()
        }
      }
      return this.#outcome(scenario)
    } catch (error) {
      return this.#failure(scenario, error)
    } finally {
      await cluster.end()
      // All servers of the process share server/base/net/turn.ts, which must not be left waiting for a virtual callback.
      await time.runPending()
      time.end()
    }
  }

  /** Executes the events of a phase, and yields after each one. */
  *#events({ goal, isReached, withinMs }: Phase, mode: keyof typeof eventLimits): Generator<void> {
    const { scheduler } = this
    const { factor, stepsMin } = eventLimits[mode]
    const eventsMax = Math.max(this.options.steps, stepsMin) * factor
    const lastEvent = eventsMax + (mode === 'sync' ? 0 : scheduler.events)
    const endMs = scheduler.nowMs + withinMs
    for (let count = 0; count % checkEvery !== 0 || !isReached(); count++) {
      if (!scheduler.step()) throw new Violation('liveness', `Waiting for ${goal}, nothing is left to happen.`)
      yield
      if (scheduler.nowMs > endMs) throw new Violation('liveness', `There was not ${goal} within ${withinMs} ms.`)
      if (scheduler.events > lastEvent)
        throw new Violation('liveness', `There was not ${goal} after ${eventsMax} events.`)
    }
  }

  #outcome<Totals, Kind extends string>(scenario: Scenario<Totals, Kind>): SimulationOutcome<Totals, Kind> {
    const { seed, steps } = this.options
    const totals = scenario.totals()
    const plan = scenario.begunFaults()
    return { seed, seedClass: this.seedClass.name, steps, traceHash: this.trace.hash(), totals, plan }
  }

  #failure<Totals, Kind extends string>(
    scenario: Scenario<Totals, Kind>,
    error: unknown
  ): SimulationOutcome<Totals, Kind> {
    const broken = reportOf(error, this.scheduler.nowMs)
    const obstacles = broken.promised === 'liveness' ? (scenario.obstacles?.() ?? []) : []
    return { ...this.#outcome(scenario), violation: { ...broken, sentence: [broken.sentence, ...obstacles].join(' ') } }
  }
}
