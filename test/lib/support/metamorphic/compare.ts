// Runs a program with one set of options and compares the answers with the model. Reduces a program that reveals a
// difference, and explains the difference.
import { createHash } from 'node:crypto'
import { Tally } from '../tally.ts'
import { type Mistake, Model } from './model.ts'
import { optionSets } from './options.ts'
import { lineOf, type Operation, type Program, touches } from './program.ts'
import { Run } from './run.ts'

/** An operation that takes longer than this is considered to hang. */
const answerMsMax = 30_000
const shownBefore = 12

export interface Difference {
  readonly optionSet: number
  readonly program: Program
  readonly index: number
  readonly expected: string
  readonly found: string
  readonly error: string
}

export interface Outcome {
  readonly hash: string
  readonly difference: Difference | undefined
}

export function hashOf(history: Iterable<string>): string {
  const hash = createHash('sha256')
  for (const answer of history) hash.update(`${answer}\n`)
  return hash.digest('hex').slice(0, 16)
}

/** Runs the program up to the first answer that differs from the expected one. */
export async function compare(
  program: Program,
  expected: readonly string[],
  optionSet: number,
  tally: Tally = new Tally()
): Promise<Outcome> {
  const history: string[] = []
  const run = new Run(optionSet, program.length + optionSet, tally)
  const differs = (found: string): Outcome => ({
    hash: hashOf(history),
    difference: {
      optionSet,
      program,
      index: history.length,
      expected: expected[history.length] ?? '',
      found,
      error: run.lastError === undefined ? '' : textOf(run.lastError)
    }
  })
  const watch = new Watch(() => history.length)
  try {
    await watch.over(run.open())
    for (const operation of program) {
      const found = await watch.over(run.answer(operation))
      if (found !== expected[history.length]) return differs(found)
      history.push(found)
    }
    await watch.over(run.close())
    return { hash: hashOf(history), difference: undefined }
  } catch (error) {
    return differs(textOf(error))
  } finally {
    watch.end()
    await run.world.end()
  }
}

const textOf = (error: unknown): string => (error instanceof Error ? (error.stack ?? error.message) : String(error))

/** Detects operations that never end. */
class Watch {
  #timer: NodeJS.Timeout
  #never: Promise<never>

  constructor(progress: () => number) {
    let reject: (error: Error) => void = () => {}
    this.#never = new Promise((_, refuse) => {
      reject = refuse
    })
    this.#never.catch(() => undefined)
    let last = -1
    this.#timer = setInterval(() => {
      if (progress() === last) reject(new Error('It never answered.'))
      last = progress()
    }, answerMsMax)
  }

  over<Result>(work: Promise<Result>): Promise<Result> {
    return Promise.race([work, this.#never])
  }

  end(): void {
    clearInterval(this.#timer)
  }
}

/** Reduces the program while it still reveals a difference with the same options, until the time is over. */
export async function shrink(
  difference: Difference,
  mistake: Mistake | undefined,
  untilMs: number
): Promise<Difference> {
  const { optionSet } = difference
  let best = difference
  const tryIt = async (program: Program): Promise<boolean> => {
    const expected = new Model(mistake).history(program)
    const { difference: found } = await compare(program, expected, optionSet)
    if (found === undefined) return false
    best = { ...found, program: program.slice(0, found.index + 1) }
    return true
  }
  const isTime = (): boolean => performance.now() < untilMs
  // Operations after the first difference are irrelevant.
  await tryIt(difference.program.slice(0, difference.index + 1))
  let size = 0
  do {
    size = best.program.length
    for (let chunk = size >>> 1; chunk >= 1 && isTime(); chunk >>>= 1) {
      for (let from = Math.max(0, best.program.length - chunk); from >= 0 && isTime(); from -= chunk) {
        await tryIt([...best.program.slice(0, from), ...best.program.slice(from + chunk)])
      }
    }
    for (let at = best.program.length - 1; at >= 0 && isTime(); at--) await shrinkLists(() => best.program, at, tryIt)
  } while (isTime() && best.program.length < size)
  return best
}

// Removes changes of batches, steps of transactions, and concurrent reads.
async function shrinkLists(
  programOf: () => Program,
  at: number,
  tryIt: (program: Program) => Promise<boolean>
): Promise<void> {
  for (const name of ['changes', 'steps', 'reads']) {
    for (let i = 0; ;) {
      const program = programOf()
      const operation = program[at] as unknown as Record<string, readonly unknown[] | undefined> | undefined
      const list = operation?.[name]
      if (list === undefined || i >= list.length) break
      const smaller = { ...operation, [name]: [...list.slice(0, i), ...list.slice(i + 1)] } as unknown as Operation
      if (!(await tryIt([...program.slice(0, at), smaller, ...program.slice(at + 1)]))) i++
    }
  }
}

/** The key at which two answers differ, if they name one. */
function keyAt(expected: string, found: string, operation: Operation | undefined): string | undefined {
  if (operation !== undefined && 'key' in operation) return operation.key
  const [due, given] = [expected, found].map((answer) => answer.replace(/[[\]]/g, '').split(' '))
  const at = due?.findIndex((item, i) => item !== given?.[i]) ?? -1
  const item = at < 0 ? given?.at(-1) : due?.[at]
  return item?.split('=')[0]
}

/** Describes the difference with all related operations. */
export function explain(seed: number, difference: Difference, first: Difference): string {
  const { program, index, optionSet, expected, found, error } = difference
  const operation = program[index]
  const key = keyAt(expected, found, operation)
  const before = program.slice(0, index).flatMap((one, i) => {
    return key !== undefined && touches(one, key) ? [`  ${i}: ${lineOf(one)}`] : []
  })
  return [
    `Seed ${seed}, option set ${optionSet} (${optionSets[optionSet]?.name}), operation ${first.index} of ${first.program.length}:`,
    `  ${operation === undefined ? 'opening or closing' : lineOf(operation)}`,
    `expected ${clip(expected)}`,
    `found    ${clip(found)}`,
    ...(error === '' ? [] : [`last error: ${error}`]),
    `the last operations before it on ${JSON.stringify(key)}:`,
    ...before.slice(-shownBefore),
    `the program, made as small as time allowed (${program.length} operations):`,
    ...program.map(lineOf)
  ].join('\n')
}

const clip = (text: string): string => (text.length > 2000 ? `${text.slice(0, 2000)}… (${text.length})` : text)
