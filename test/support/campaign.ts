// Campaigns: tests with a short form (in CI) and a long form (`npm run test:long`, VARVE_LONG=1).
//
//   const cycles = campaign('kill -9 loop', { short: 20, long: 1_000 })
//   const seed = seedOf('model')                      // fixed in the short form, always printed
//   progress(`model: run ${run} of ${runs}`)          // the long form prints it once a minute
//   report('model', { operations, flushes })          // test:long stores it in .setup/long/model.json
import { createHash } from 'node:crypto'
import { mkdirSync, writeFileSync, writeSync } from 'node:fs'
import { commit } from '../../scripts/support/commit.mjs'

/** Whether the long form runs. */
export const isLong: boolean = Boolean(process.env['VARVE_LONG'])

/**
 * Whether the tests with the tag `long` run, and the cases that ci-size.ts leaves out of CI.
 * The release check runs them at their short size.
 */
export const runsTagged: boolean = isLong || Boolean(process.env['VARVE_TAGGED'])

/** Whether the tests without that tag run. The release check leaves out those that CI has run. */
export const runsUntagged: boolean = process.env['VARVE_TAGGED'] !== 'only'

/**
 * Whether a campaign may demand that its rare events have occurred. The long form and the fixed seed meet them, but a
 * short run from another seed may miss one by chance.
 */
export const meetsRareEvents: boolean = isLong || !process.env['VARVE_SEED']

/** Whether sanitizers or coverage slow the process down. Tests then omit checks of durations. */
export const isInstrumented: boolean = Boolean(process.env['VARVE_INSTRUMENTED'])

const seeds = new Map<string, number>()
const directory = new URL('../../.setup/long/', import.meta.url)

interface Sizes<T> {
  readonly short: T
  readonly long: T
  /** The size under sanitizers and coverage. Default: the short size. */
  readonly instrumented?: T
}

/** Returns the size of a campaign in this run and prints it. */
export function campaign<T>(name: string, sizes: Sizes<T>): T {
  const [form, size] = isLong
    ? ['long', sizes.long]
    : isInstrumented && sizes.instrumented !== undefined
      ? ['instrumented', sizes.instrumented]
      : ['short', sizes.short]
  console.log(`campaign ${name}: ${form} form, ${JSON.stringify(size)}`)
  return size
}

/** `campaign` for a number of consecutive seeds. VARVE_SEEDS sets another number. */
export function seedCountOf(name: string, sizes: Sizes<number>): number {
  const given = process.env['VARVE_SEEDS']
  if (!given) return campaign(name, sizes)
  if (!/^[1-9]\d*$/.test(given)) throw new Error(`VARVE_SEEDS must be a whole number above 0, not "${given}"`)
  return campaign(name, { short: Number(given), long: Number(given) })
}

/** The short form runs the same cases every time, so that its verdict does not depend on chance. */
const fixedSeed = (name: string): number => createHash('sha256').update(name).digest().readUInt32LE()

/** Returns the seed of a random test, an integer below 2^32. `npm run test:long` sets VARVE_SEED to a new one. */
export function seedOf(name: string): number {
  const known = seeds.get(name)
  if (known !== undefined) return known
  const given = process.env['VARVE_SEED']
  const seed = given ? Number(given) : fixedSeed(name)
  if (!Number.isSafeInteger(seed) || seed < 0) throw new Error(`VARVE_SEED must be a whole number, not "${given}"`)
  seeds.set(name, seed)
  console.log(`seed of ${name}: ${seed} (rerun with VARVE_SEED=${seed})`)
  return seed
}

const progressSeconds = 60
let progressShownAt = 0

/**
 * Says how far the long form is. A campaign may fake the clock and never return to the event loop, which vitest's
 * console needs, so this uses neither.
 */
export function progress(text: string): void {
  if (!isLong || process.uptime() < progressShownAt + progressSeconds) return
  progressShownAt = process.uptime()
  writeSync(process.stderr.fd, `${text}\n`)
}

/** Stores the figures of a campaign with its seed and commit. The short form stores nothing. */
export function report(name: string, figures: Readonly<Record<string, unknown>>): void {
  if (!isLong) return
  mkdirSync(directory, { recursive: true })
  const file = `${name.replace(/[^A-Za-z0-9.-]+/g, '-')}.json`
  const content = { name, seed: seeds.get(name) ?? null, commit: commit(), figures }
  writeFileSync(new URL(file, directory), `${JSON.stringify(content, null, 2)}\n`)
}
