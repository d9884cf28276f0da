// runTurns: checks for one seed that a server which takes many requests together does what it would do for each alone.
//
//   plan.ts, pipelines.ts    draw the features, and the pipelines of each round
//   together.ts, trace.ts    send them to the first server, and record when it runs what
//   order.ts                 derives the order that it took
//   sections.ts              checks that no client has come between requests that read and write one key
//   alone.ts, waiting.ts     run each request alone on the second server, the *reference*, and compare the replies
//   messages.ts, state.ts    compare the messages of the round, and at the end the data and the counters
//
// Nothing here depends on how the server groups, repeats or postpones requests. A seed repeats its requests, and usually
// their order too. Threads and the engine's own clock are real and can change that order, but every order has to pass.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { scratchInMemory } from '../../../../support/directory.ts'
import { Replay } from './alone.ts'
import { isNil } from './client.ts'
import { commandsOfTest } from './commands.ts'
import { Host } from './host.ts'
import { compareMonitors, compareNotifications, Invalidations } from './messages.ts'
import { orderOf, type Step } from './order.ts'
import { Pipelines } from './pipelines.ts'
import { type Plan, planOf } from './plan.ts'
import { checkSections } from './sections.ts'
import { countersOf, dataOf } from './state.ts'
import { type Answered, runTogether } from './together.ts'
import { Trace } from './trace.ts'
import { checkSame, type Promised, Violation } from './violation.ts'

export interface Run {
  readonly seed: number
  /** Gets the numbers of the cases that the run has met. */
  readonly counts?: Map<string, number>
}

export interface Outcome {
  readonly violation?: { readonly promised: Promised; readonly sentence: string }
}

/** Rounds follow each other until they have this many requests. */
const requestsMin = 120
/** A run that takes this long hangs. No machine is slow enough to reach it. */
const hangMs = 300_000

export async function runTurns({ seed, counts = new Map() }: Run): Promise<Outcome> {
  const plan = planOf(seed)
  const comparison = new Comparison(plan, counts)
  const directory = scratchInMemory()
  // A server ends a turn after some milliseconds, so a pause of the machine would change the course of the run.
  const stoppedMs = performance.now()
  performance.now = () => stoppedMs
  let timer: NodeJS.Timeout | undefined
  const hang = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error('A request has no reply.')), hangMs)
  })
  try {
    await Promise.race([comparison.run(directory), hang])
    return {}
  } catch (error) {
    const isKnown = error instanceof Violation
    const features = [...plan.features].join(', ') || 'no features'
    const lines = [
      `Seed ${seed}: ${isKnown ? error.message : ((error as Error).stack ?? error)}`,
      `It has ${plan.connections.length} connections, and ${features}. The last requests of round ${comparison.rounds}:`,
      ...comparison.story
    ]
    const promised = isKnown ? error.promised : 'the server answers without a fault'
    return { violation: { promised, sentence: lines.join('\n') } }
  } finally {
    Reflect.deleteProperty(performance, 'now')
    // A server that hangs may not stop either.
    await Promise.race([comparison.close(), hang.catch(() => undefined)])
    clearTimeout(timer)
    rmSync(directory, { recursive: true, force: true })
  }
}

class Comparison {
  rounds = 0
  readonly #plan: Plan
  readonly #counts: Map<string, number>
  readonly #trace = new Trace()
  readonly #hosts: Host[] = []
  #replay: Replay | undefined

  constructor(plan: Plan, counts: Map<string, number>) {
    this.#plan = plan
    this.#counts = counts
  }

  get story(): string[] {
    return this.#replay?.story ?? []
  }

  async run(directory: string): Promise<void> {
    const [plan, trace] = [this.#plan, this.#trace]
    this.#hosts.push(await Host.open(join(directory, 'together'), plan, trace.traced(commandsOfTest(false))))
    this.#hosts.push(await Host.open(join(directory, 'alone'), plan, commandsOfTest(true)))
    const [together, alone] = this.#hosts as [Host, Host]
    trace.observe(together)
    const prepared = await together.setUp(plan)
    checkSame(
      'the replies are equal',
      'the sessions and the cursor',
      [JSON.stringify(prepared)],
      [JSON.stringify(await alone.setUp(plan))]
    )
    const pipelines = new Pipelines(plan, prepared)
    const invalidations = new Invalidations(plan)
    let hasDiscarded = false
    for (let requests = 0; requests < requestsMin;) {
      const round = pipelines.nextRound()
      const replay = new Replay(alone)
      this.#replay = replay
      this.rounds++
      for (const host of this.#hosts) await host.beginRound(round)
      const answered = await runTogether(together, trace, round, this.rounds)
      const steps = orderOf(answered, trace, plan)
      const pairs = checkSections(answered, steps, trace)
      this.#count('pairs of requests in an atomic section', pairs)
      this.#count('such pairs with cold keys', round.coldPercent > 0 ? pairs : 0)
      await replay.run(steps, trace.lateTick)
      hasDiscarded ||= replay.hasDiscarded
      compareNotifications(together, alone)
      if (!replay.hasDiscarded) compareMonitors(together, alone)
      invalidations.compare(together, alone, round)
      for (const { replies } of answered) requests += replies.length
      this.#countRound(answered, steps)
      for (const host of this.#hosts) await host.reconnect(round, plan)
    }
    const counters = [await countersOf(together), await countersOf(alone)] as const
    checkSame('the data is equal', 'the data', await dataOf(together, plan), await dataOf(alone, plan))
    if (!hasDiscarded) checkSame('the counters are equal', 'the counters', ...counters)
    const { keysEvicted, fieldsExpiredInBackground } = together.server.statistics.counts
    this.#count('evicted keys', keysEvicted)
    this.#count('removed fields', fieldsExpiredInBackground)
    this.#count('reads that need the disk', trace.misses)
    this.#count('seeds without features', plan.features.size === 0 ? 1 : 0)
  }

  async close(): Promise<void> {
    for (const host of this.#hosts) await host.close()
  }

  #countRound(answered: readonly Answered[], steps: readonly Step[]): void {
    const { attempts } = this.#trace
    const all = answered.flatMap(({ requests, replies }) =>
      requests.map(({ words }, i) => [words[0], replies[i]] as const)
    )
    const count = <Item>(name: string, items: readonly Item[], holds: (item: Item) => boolean): void =>
      this.#count(name, items.filter(holds).length)
    this.#count('requests', all.length)
    count('pipelines of over 64 requests', answered, ({ requests }) => requests.length > 64)
    count('closed connections', answered, ({ closes }) => closes)
    count('published messages', all, ([name]) => name === 'PUBLISH')
    count('scripts that scan', attempts, ({ text }) => text.includes(' 2 SCAN '))
    count('requests that throw', all, ([, reply]) => String(reply).startsWith('-ERR failure'))
    count('refusals of the unique index', all, ([, reply]) => String(reply).startsWith('-DUPLICATE'))
    count('aborted transactions', all, ([name, reply]) => name === 'EXEC' && isNil(reply))
    count('served waiters', steps, ({ kind }) => kind === 'served')
    count('attempts that were undone', attempts, ({ isFinal }) => !isFinal)
    count('sliced reads', attempts, (one) => one.isFinal && one.batch.snapshotTick !== undefined && !one.hasCommitted)
    count('sliced writes', attempts, ({ hasCommitted }) => hasCommitted)
    count('attempts behind another client', attempts, ({ batch, owner }) =>
      batch.live.some((one) => one.owner !== owner)
    )
  }

  #count(name: string, count: number): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + count)
  }
}
