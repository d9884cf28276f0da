// Runs the parts of test/tiers.mjs at their long size, from one new seed.
import { randomInt } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { entriesOf, hasLongForm, longPartOf, longParts, testFiles } from '../../test/tiers.mjs'
import { commit } from '../support/commit.mjs'
import { exitNotThere, run, scratch } from '../support/project.mjs'

const partMinutesMax = 30
const seed = Number(process.env.VARVE_SEED ?? randomInt(2 ** 32))
const results = join(scratch, 'long', 'parts')
const longFiles = testFiles.filter(hasLongForm)

/** The files and the programs that a word of the command line stands for. */
function partOf(name) {
  if (Object.hasOwn(longParts, name))
    return { name, programs: [], ...longParts[name], files: longFiles.filter((path) => longPartOf(path) === name) }
  const files = longFiles.filter((path) => path.includes(name))
  if (files.length > 0) return { name, programs: [], files }
  console.error(
    `"${name}" is no part, and no long test has it in its path. "npm run test:long -- --list" prints the parts.`
  )
  process.exit(2)
}

function runPart({ name, files, programs }) {
  const started = new Date()
  console.log(`\n=== ${name}, seed ${seed}`)
  const env = { VARVE_SEED: String(seed) }
  const statuses = Object.fromEntries(programs.map((line) => [line, run(process.execPath, entriesOf(line), { env })]))
  const tests = ['scripts/test.mjs', ...files]
  if (files.length > 0) statuses.tests = run(process.execPath, tests, { env: { ...env, VARVE_LONG: '1' } })
  const stepsWith = (passes) => Object.keys(statuses).filter((step) => passes(statuses[step]))
  const result = {
    name,
    failed: stepsWith((status) => status !== 0 && status !== exitNotThere),
    skipped: stepsWith((status) => status === exitNotThere),
    seconds: Math.round((Date.now() - started) / 1000),
    seed,
    commit: commit(),
    started,
    node: process.version
  }
  mkdirSync(results, { recursive: true })
  writeFileSync(join(results, `${name.replace(/\W+/g, '-')}.json`), `${JSON.stringify(result, null, 2)}\n`)
  return result
}

function lineOf({ name, failed, skipped, seconds }) {
  const remarks = [
    failed.length === 0 ? 'passed' : `FAILED: ${failed.join(', ')}`,
    ...skipped.map((step) => `skipped: ${step}`),
    ...(seconds > partMinutesMax * 60 ? [`over ${partMinutesMax} minutes: divide it in test/tiers.mjs`] : [])
  ]
  return `${name.padEnd(24)} ${String(seconds).padStart(5)} s  ${remarks.join('; ')}`
}

/**
 * Returns the exit code.
 *
 * @param {string[]} words
 * @param {{ list?: boolean, json?: boolean }} options
 */
export function runParts(words, { list, json }) {
  const parts = (words.length > 0 ? words : Object.keys(longParts)).map(partOf)
  if (list) {
    if (json) console.log(JSON.stringify(parts.map(({ name }) => name)))
    else for (const { name, files, programs } of parts) console.log([name, ...programs, ...files].join('\n  '))
    return 0
  }
  const ended = parts.map(runPart)
  console.log(`\n${ended.map(lineOf).join('\n')}`)
  return ended.some(({ failed }) => failed.length > 0) ? 1 : 0
}
