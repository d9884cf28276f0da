// The processor time of each file of tests. test/times.json stores it, and a run is compared with that. Only reports and
// the order of the files depend on these times, and never a verdict or a tier.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isLeftOutForItsTime } from '../../test/tiers.mjs'
import { inRoot, scratch } from './project.mjs'

/** Seconds by the path of the file. */
export type Times = Record<string, number>

/** `release` has what the release check runs of a file, which may be only its tests with the tag `long`. */
export type StoredTimes = Record<'ci' | 'release', Times>

export interface Run {
  readonly kind: keyof StoredTimes
  readonly times: Times
}

export const timesFile: string = inRoot('test', 'times.json')
/** It has the last whole run of each tier and of the release check. */
export const runsDirectory: string = join(scratch, 'times')

/** A file has grown if it exceeds its stored time by both. A new file has the stored time 0. */
const growth = { ratio: 1.5, seconds: 2 }
const cheapSecondsMax = 2.5
/** Shorter times vary too much to tell the speed of a machine. */
const steadySecondsMin = 0.5

export const storedTimes = (): StoredTimes => JSON.parse(readFileSync(timesFile, 'utf8'))

/** Converts the times to those of the machine of the stored ones, on the assumption that most files have not changed. */
export function scaled(times: Times, stored: Times): Times {
  const ratios = Object.entries(stored)
    .flatMap(([path, seconds]) => (seconds >= steadySecondsMin && times[path] ? [times[path] / seconds] : []))
    .sort((a, b) => a - b)
  const median = ratios[ratios.length >> 1] ?? 1
  return Object.fromEntries(
    Object.entries(times).map(([path, seconds]) => [path, Math.round((10 * seconds) / median) / 10])
  )
}

/** The lines that name the files that have grown, and the cheap ones that CI leaves out. */
export function reportOf({ kind, times }: Run, stored: StoredTimes): string[] {
  const measured = scaled(times, stored[kind])
  const grown = Object.entries(measured).flatMap(([path, seconds]) => {
    const before = stored[kind][path] ?? 0
    const hasGrown = seconds > Math.max(before * growth.ratio, before + growth.seconds)
    return hasGrown ? [`grown: ${path} takes ${seconds} s of processor time, and test/times.json has ${before}.`] : []
  })
  const cheap = Object.entries(kind === 'release' ? measured : stored.release)
    .filter(([path, seconds]) => seconds <= cheapSecondsMax && isLeftOutForItsTime(path))
    .map(([path, seconds]) => `cheap: what CI leaves out of ${path} takes only ${seconds} s. Let CI run it.`)
  const advice = 'Make those files cheaper, or store their times with "node scripts/times.ts".'
  return [...grown, ...(grown.length > 0 ? [advice] : []), ...cheap]
}

/** Prints the report of a whole run, and keeps its times for scripts/times.ts. */
export function reportRun(name: string, run: Run): void {
  mkdirSync(runsDirectory, { recursive: true })
  writeFileSync(join(runsDirectory, `${name}.json`), JSON.stringify(run))
  for (const line of reportOf(run, storedTimes())) console.log(line)
}
