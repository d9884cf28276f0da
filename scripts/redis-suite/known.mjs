// Reads the units and their known failures from the tables of the manual, which is their only list.
import { readFileSync } from 'node:fs'
import { inRoot } from '../support/project.mjs'

export const page = 'docs/internals/redis-suite.md'

/** The rows of the first table below a heading, as arrays of cells. */
function rowsOf(text, heading) {
  const table = new RegExp(`^## ${heading}\\n[^]*?^\\|[-|]+\\n((?:\\|.*\\n)*)`, 'm').exec(text)?.[1]
  if (table === undefined) throw new Error(`${page} has no table below the heading "${heading}".`)
  return [...table.matchAll(/^\| (.*) \|$/gm)].map(([, row]) => row.split(' | '))
}

/** In the name of a test, "…" stands for any text. */
const patternOf = (name) => new RegExp(`^${name.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&').replaceAll('…', '.*')}$`, 's')

/** The counts of a unit are those that pass, fail and are skipped: three of varve, then three of Redis. */
export function readKnown(text = readFileSync(inRoot(page), 'utf8')) {
  const units = rowsOf(text, 'Results')
    .filter(([unit]) => unit !== 'all')
    .map(([unit, ...counts]) => ({ unit, counts: counts.map(Number) }))
  const failures = rowsOf(text, 'Known failures').flatMap(([unit, names, reason]) =>
    [...names.matchAll(/`([^`]+)`/g)].map(([, name]) => ({ unit, name, pattern: patternOf(name), reason }))
  )
  return { units, failures }
}

/**
 * Counts the results of a unit, and gives each failure its reason if it has one. `outdated` says where the manual
 * differs from the results.
 *
 * @param {string} unit
 * @param {import('./unit.mjs').Result[]} results
 * @param {ReturnType<typeof readKnown>} known
 * @param {'varve' | 'redis'} kind
 */
export function judge(unit, results, known, kind = 'varve') {
  const listed = known.failures.filter((failure) => kind === 'varve' && failure.unit === unit)
  const having = (wanted) => results.filter(({ outcome }) => outcome === wanted)
  const failures = having('failed').map(({ name, detail }) => {
    return { name, error: detail, reason: listed.find(({ pattern }) => pattern.test(name))?.reason }
  })
  const outdated = listed
    .filter(({ pattern }) => !failures.some(({ name }) => pattern.test(name)))
    .map(({ name }) => `"${name}" does not fail`)
  const counts = ['passed', 'failed', 'skipped'].map((outcome) => having(outcome).length)
  const first = kind === 'varve' ? 0 : 3
  const stated = known.units.find((row) => row.unit === unit)?.counts.slice(first, first + 3) ?? counts
  if (String(stated) !== String(counts)) outdated.push(`the counts of ${unit} should be | ${counts.join(' | ')} |`)
  const skips = having('skipped').map(({ name, detail }) => ({ name, reason: detail }))
  return { unit, passed: counts[0], failed: failures.length, skipped: skips.length, failures, skips, outdated }
}
