// One run of the recovery campaign of a server or a cluster, in virtual time.
//
// 1. A pool of connections sends jobs without a pause. Its rate of answers is the *capacity*. Syncs and round trips take
//    time and computing takes none, so the capacity depends on the size of the pool.
// 2. Jobs arrive at half that rate, whether or not earlier ones are answered. None of them may fail.
// 3. One disturbance follows. Clients time out, close their connections, and try again.
// 4. At most `lengthsMax` times its length after its end, every job is answered at its first attempt again.
// 5. The clients leave, and the servers must have no backlog of their connections.
import { cleanUpTest } from '../../../support/cleanup.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import { TickClock, tickMs } from '../../cluster/support/served-members.ts'
import { disturbances } from './disturbances.ts'
import { Load } from './load.ts'
import { type Kind, type Plan, planOf } from './plan.ts'
import { type Site, sites, ticking } from './sites.ts'

const lengthsMax = 3
const second = 1_000 / tickMs

export interface Figures {
  /** Jobs a second. */
  readonly capacity: number
  readonly answered: number
  readonly failures: number
  /** The time from the end of the disturbance to the last failure, in lengths of the disturbance. */
  readonly lengths: number
}

export interface Outcome {
  readonly figures?: Figures
  readonly violation?: { readonly promised: string; readonly sentence: string }
}

/** Scripts and sockets use `setTimeout`, and turns use `performance.now`. Returns a function that restores both. */
function replaceTimers(clock: TickClock): () => void {
  const real = { setTimeout, clearTimeout }
  const { now } = performance
  const offsetMs = Math.ceil(performance.now()) - clock.monotonicMs()
  performance.now = () => clock.monotonicMs() + offsetMs
  Object.assign(globalThis, {
    setTimeout: (call: () => void, ms: number) => {
      const timer = { cancel: clock.after(ms, call), unref: (): unknown => timer }
      return timer
    },
    clearTimeout: (timer?: NodeJS.Timeout & { cancel?(): void }) =>
      timer?.cancel === undefined ? real.clearTimeout(timer) : timer.cancel()
  })
  return () => {
    performance.now = now
    Object.assign(globalThis, real)
  }
}

class Run {
  readonly #plan: Plan
  readonly #site: Site
  readonly #load: Load
  readonly #clock: TickClock
  readonly #stalledSyncs = new Set<number>()
  #jobsPerTick = 0
  #dueJobs = 0
  /** The end of the disturbance. */
  #endTick = 0

  constructor(plan: Plan, site: Site, clock: TickClock) {
    this.#plan = plan
    this.#site = site
    this.#clock = clock
    this.#load = new Load(plan, site.servers)
  }

  syncMs(index: number): number {
    const stalledTicks = this.#stalledSyncs.has(index) ? this.#endTick - this.#load.ticks : 0
    return Math.max(this.#plan.syncTicks, stalledTicks) * tickMs
  }

  async check(): Promise<Figures> {
    const load = this.#load
    const capacity = await this.#measureCapacity()
    load.timeoutTicks = Math.max(this.#plan.timeoutMsMin / tickMs, 3 * load.slowestTicks)
    this.#jobsPerTick = capacity / 2 / second
    // The servers check their limits once a second, so the disturbance begins anywhere within one.
    await this.#pass(load.timeoutTicks + ((this.#plan.seed * 7) % (second + 1)))
    if (load.failures > 0) throw new Error(`A job has failed before the disturbance: ${load.lastFailure.reason}.`)
    const length = Math.max(this.#plan.lengthMsMin / tickMs, 2 * load.timeoutTicks)
    await this.#disturb(length)
    const lengths = await this.#recover(length)
    this.#leave()
    for (let ticks = 0; this.#connections > 0; ticks++) {
      if (ticks > length) throw new Error(`${this.#connections} connections remain after their clients have left.`)
      await this.#pass(1)
    }
    return { capacity, answered: load.answered, failures: load.failures, lengths }
  }

  async stop(): Promise<void> {
    this.#leave()
    await ticking(() => this.#pass(1), Promise.all(this.#site.servers.map((server) => server.stop(0))))
  }

  get #connections(): number {
    return this.#site.servers.reduce((sum, { activeConnections }) => sum + activeConnections, 0)
  }

  #leave(): void {
    this.#jobsPerTick = 0
    this.#load.close()
  }

  async #pass(ticks: number): Promise<void> {
    for (let i = 0; i < ticks; i++) {
      for (this.#dueJobs += this.#jobsPerTick; this.#dueJobs >= 1; this.#dueJobs--) this.#load.begin()
      await this.#site.tick()
      this.#clock.tick()
      this.#load.tick()
    }
  }

  /** Counts the answers of one second, after half a second in which the pool gets going. */
  async #measureCapacity(): Promise<number> {
    const load = this.#load
    for (let tick = -second / 2; tick < second; tick++) {
      if (tick === 0) load.answered = 0
      while (load.running.size < this.#plan.poolSize) load.begin()
      await this.#pass(1)
    }
    if (load.answered === 0) throw new Error(`No job is answered. ${load.lastFailure.reason}`)
    return load.answered
  }

  #disturb(length: number): Promise<void> {
    const [plan, site, load, stalledSyncs] = [this.#plan, this.#site, this.#load, this.#stalledSyncs]
    const sleep = (ms: number) => new Promise<void>((resolve) => this.#clock.after(ms, resolve))
    this.#endTick = load.ticks + length
    const draws = drawsOf(randomOf(plan.seed + 2))
    const scene = { ...draws, plan, site, load, stalledSyncs, sleep, ended: sleep(length * tickMs) }
    return ticking(() => this.#pass(1), disturbances[plan.disturbance](scene))
  }

  /** Waits until all jobs that arrive in one second are answered in time. */
  async #recover(length: number): Promise<number> {
    const load = this.#load
    const answered = load.answered
    for (;;) {
      const sinceTick = Math.max(this.#endTick, load.lastFailure.tick)
      const ticks = sinceTick - this.#endTick
      if (ticks > lengthsMax * length)
        throw new Error(
          `Jobs still fail ${ticks / second} s after a disturbance of ${length / second} s: ${load.lastFailure.reason}. ` +
            `In that time ${Math.round(ticks * this.#jobsPerTick)} have arrived, and ${load.answered - answered} were ` +
            `answered. The servers have ${this.#connections} connections.`
        )
      const [oldest] = load.running
      if ((oldest?.beganTick ?? load.ticks) > sinceTick + second) return ticks / length
      await this.#pass(1)
    }
  }
}

async function figuresOf(kind: Kind, plan: Plan): Promise<Figures> {
  let run: Run | undefined
  const site = await sites[kind](plan, (index) => run?.syncMs(index) ?? 0)
  // Otherwise the first script would wait for a real read.
  if (plan.disturbance === 'long script' || plan.jobs.includes('script'))
    for (const { view } of site.servers) await view.scripts.lua.start()
  const clock = new TickClock()
  const restoreTimers = replaceTimers(clock)
  const started = new Run(plan, site, clock)
  run = started
  try {
    return await started.check()
  } finally {
    run = undefined
    await started.stop().finally(restoreTimers)
    await ticking(site.tick, site.cluster?.close() ?? Promise.resolve())
  }
}

export async function runRecovery({ seed, seedClass }: { seed: number; seedClass: Kind }): Promise<Outcome> {
  const plan = planOf(seedClass, seed)
  try {
    return { figures: await figuresOf(seedClass, plan).finally(cleanUpTest) }
  } catch (error) {
    return { violation: { promised: 'the rate of answers returns', sentence: `${error} ${JSON.stringify(plan)}` } }
  }
}
