// `varve simulate`: runs simulated clusters that are determined by a seed. It needs no server and writes no files.
import { Command, InvalidArgumentError, Option } from 'commander'
import { readTextFile } from '../base/config/text-file.ts'
import type { Fault } from '../simulation/plan.ts'
import type { Shrinkable, Shrunk } from '../simulation/shrink.ts'
import type { TraceListener } from '../simulation/trace.ts'
import { exit, exitCodes, messageOf } from '../tooling/terminal/exit.ts'
import { examples, print, printJson, say } from '../tooling/terminal/output.ts'

interface Flags {
  readonly seed: number
  readonly seeds: number
  readonly steps?: number
  readonly production?: boolean
  readonly shards?: boolean
  readonly lasting?: boolean
  readonly class?: string
  readonly plan?: string
  readonly events?: boolean
  readonly shrink: boolean
  readonly json?: boolean
}

interface Options {
  readonly seed: number
  readonly steps: number
  readonly plan?: readonly Fault<string>[]
  readonly seedClass?: string
  readonly listener?: TraceListener
}

interface Outcome extends Shrinkable<string> {
  readonly seed: number
  readonly seedClass: string
  readonly traceHash: string
  readonly totals: object
}

/** The simulated system: a model around the Raft core, or the production code in one group or in shards. */
interface Subject {
  readonly steps: number
  readonly flag: string
  readonly kinds: readonly string[]
  /** Throws if there is no class with that name. */
  readonly classOf: (seed: number, name?: string) => unknown
  readonly simulate: (options: Options) => Outcome | Promise<Outcome>
}

export const simulateCommand = (): Command =>
  new Command('simulate')
    .description(
      'simulate clusters under faults, with a virtual clock, network and disk; exit code 1 if one breaks a guarantee'
    )
    .option('--seed <n>', 'the first seed', whole, 1)
    .option('--seeds <n>', 'number of consecutive seeds to run', whole, 1)
    .option('--steps <n>', 'minimum number of events per run (default: 5000, with production code 3000)', whole)
    .option(
      '--production',
      'simulate the production code of members, logs and tables instead of a model around the Raft core'
    )
    .option('--shards', 'simulate production code in two or three shards, between which slots move')
    .addOption(
      new Option(
        '--lasting',
        'simulate production code under lasting conditions, such as slow disks, and check its progress'
      ).conflicts(['shards', 'plan'])
    )
    .option('--class <name>', 'class of faults (default: chosen by the seed)')
    .option('--plan <file>', 'JSON file with the list of faults (default: generated from the seed)')
    .option('--events', 'print every event')
    .option('--no-shrink', 'do not search for a smaller run with the same failure')
    .option('--json', 'print the result of each seed as one line of JSON')
    .addHelpText(
      'after',
      examples(
        'varve simulate --seed 7',
        'varve simulate --seed 7 --steps 20000 --json',
        'varve simulate --seed 1 --seeds 1000',
        'varve simulate --production --seed 1 --seeds 3',
        'varve simulate --shards --seed 1 --seeds 2',
        'varve simulate --lasting --seed 1 --seeds 2',
        'varve simulate --seed 7 --events | tail -50',
        'varve simulate --seed 7 --plan faults.json'
      )
    )
    .action(run)

function whole(text: string): number {
  const number = Number(text)
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(number)) {
    throw new InvalidArgumentError('It must be a whole number.')
  }
  return number
}

async function run(flags: Flags): Promise<void> {
  const subject = await subjectOf(flags)
  try {
    subject.classOf(flags.seed, flags.class)
  } catch (error) {
    throw exit(exitCodes.usage, messageOf(error))
  }
  const plan = flags.plan === undefined ? undefined : await readPlan(flags.plan, subject.kinds)
  const sums = new Map<string, number>()
  let failed = 0
  for (let seed = flags.seed; seed < flags.seed + flags.seeds; seed++) {
    const options: Options = {
      seed,
      steps: flags.steps ?? subject.steps,
      ...(plan && { plan }),
      ...(flags.class !== undefined && { seedClass: flags.class }),
      ...(flags.events && { listener: print })
    }
    const outcome = await subject.simulate(options)
    if (flags.json) printJson({ ...outcome, plan: outcome.violation === undefined ? undefined : outcome.plan })
    else print(lineOf(outcome))
    for (const [name, count] of Object.entries(outcome.totals)) sums.set(name, (sums.get(name) ?? 0) + count)
    if (outcome.violation === undefined) continue
    failed++
    if (flags.shrink && !flags.lasting) await showShrunk(subject, options, outcome, flags)
  }
  if (flags.seeds > 1 && !flags.json) say(`seeds ${flags.seeds}  broken ${failed}  ${countsText([...sums])}`)
  if (flags.seeds === 0) say('--seeds is 0, so nothing was simulated.')
  if (failed > 0) process.exitCode = exitCodes.failed
}

function subjectOf({ shards, lasting, production }: Flags): Promise<Subject> {
  if (shards) return shardsSubject()
  if (lasting) return lastingSubject()
  return production ? productionSubject() : modelSubject()
}

async function modelSubject(): Promise<Subject> {
  const { seedClassOf, simulate } = await import('../simulation/simulation.ts')
  const { faultKinds } = await import('../simulation/plan.ts')
  // The cast is safe: `readPlan` has checked the kinds of the faults.
  const one = (options: Options) => simulate(options as Parameters<typeof simulate>[0])
  return { steps: 5_000, flag: '', kinds: faultKinds, classOf: seedClassOf, simulate: one }
}

async function productionSubject(): Promise<Subject> {
  const { productionClassOf, simulateProduction } = await import('../simulation/production/simulation.ts')
  const { productionFaultKinds } = await import('../simulation/production/plan.ts')
  const one = (options: Options) => simulateProduction(options as Parameters<typeof simulateProduction>[0])
  return {
    steps: 3_000,
    flag: '--production ',
    kinds: productionFaultKinds,
    classOf: productionClassOf,
    simulate: one
  }
}

async function lastingSubject(): Promise<Subject> {
  const { lastingClassOf, simulateLasting } = await import('../simulation/production/simulation.ts')
  return { steps: 3_000, flag: '--lasting ', kinds: [], classOf: lastingClassOf, simulate: simulateLasting }
}

async function shardsSubject(): Promise<Subject> {
  const { shardClassOf, simulateShards } = await import('../simulation/shards/simulation.ts')
  const { shardFaultKinds } = await import('../simulation/shards/plan.ts')
  const one = (options: Options) => simulateShards(options as Parameters<typeof simulateShards>[0])
  return { steps: 3_000, flag: '--shards ', kinds: shardFaultKinds, classOf: shardClassOf, simulate: one }
}

async function readPlan(path: string, kinds: readonly string[]): Promise<readonly Fault<string>[]> {
  const { planOf } = await import('../simulation/plan.ts')
  try {
    return planOf(JSON.parse(readTextFile(path)), kinds)
  } catch (error) {
    throw exit(exitCodes.usage, `${path} is not a plan of faults: ${messageOf(error)}`)
  }
}

const countsText = (counts: readonly [string, number][]): string => counts.map((pair) => pair.join(' ')).join('  ')

export function lineOf({ seed, seedClass, traceHash, totals, violation }: Outcome): string {
  const end = violation === undefined ? 'ok' : `BROKEN: ${violation.promised}. ${violation.sentence}`
  return `seed ${seed}  class ${seedClass}  trace ${traceHash}  ${countsText(Object.entries(totals))}  ${end}`
}

async function showShrunk(subject: Subject, options: Options, outcome: Outcome, flags: Flags): Promise<void> {
  const { shrink } = await import('../simulation/shrink.ts')
  const { listener: _, ...quiet } = options
  const shrunk = await shrink(outcome, (changed) => subject.simulate({ ...quiet, ...changed }))
  if (flags.json) {
    printJson({ shrunk: shrunk.outcome, runs: shrunk.runs })
    return
  }
  for (const sentence of sentencesOf(shrunk, subject.flag)) say(sentence)
  print(JSON.stringify(shrunk.outcome.plan))
}

/** Explains how to repeat the smaller run. Its plan is printed to stdout, so that it can be saved to a file. */
export function sentencesOf(
  { outcome: { seed, seedClass, steps, plan, violation }, runs }: Shrunk<Outcome>,
  flag = ''
): string[] {
  const faults = plan.length === 1 ? '1 fault' : `${plan.length} faults`
  return [
    `The smallest of ${runs} other runs that fails alike has ${faults}: ${violation?.sentence} (at ${violation?.atMs} ms)`,
    'Keep the plan that follows in a file, and see it again with:',
    `varve simulate ${flag}--seed ${seed} --steps ${steps} --class ${seedClass} --plan <file> --events`
  ]
}
