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

export function readKnown(text = readFileSync(inRoot(page), 'utf8')) {
  const units = rowsOf(text, 'Results')
    .filter(([unit]) => unit !== 'all')
    .map(([unit, ...counts]) => ({ unit, counts: counts.map(Number) }))
  const lacking = rowsOf(text, 'Missing commands').flatMap(([, names]) => names.split(', '))
  const failures = rowsOf(text, 'Known failures').flatMap(([unit, names, reason]) =>
    [...names.matchAll(/`([^`]+)`/g)].map(([, name]) => ({ unit, name, pattern: patternOf(name), reason }))
  )
  return { units, lacking, failures }
}

/**
 * Counts the results of a unit, and gives each failure its reason if it has one. `outdated` says where the manual
 * differs from the results.
 *
 * @param {string} unit
 * @param {import('./unit.mjs').Result[]} results
 * @param {ReturnType<typeof readKnown>} known
 */
export function judge(unit, results, known) {
  const listed = known.failures.filter((failure) => failure.unit === unit)
  const having = (...outcomes) => results.filter(({ outcome }) => outcomes.includes(outcome))
  const failures = having('failed', 'lacking').map(({ name, outcome, detail }) =>
    outcome === 'lacking'
      ? { name, lacks: detail, reason: `needs ${detail}` }
      : { name, error: detail, reason: listed.find(({ pattern }) => pattern.test(name))?.reason }
  )
  const outdated = listed
    .filter(({ pattern }) => !having('failed').some(({ name }) => pattern.test(name)))
    .map(({ name }) => `"${name}" does not fail`)
  const counts = ['passed', 'lacking', 'failed', 'skipped'].map((outcome) => having(outcome).length)
  const stated = known.units.find((row) => row.unit === unit)?.counts ?? counts
  if (String(stated) !== String(counts)) outdated.push(`the row should be | ${unit} | ${counts.join(' | ')} |`)
  const skips = having('skipped').map(({ name, detail }) => ({ name, reason: detail }))
  return { unit, passed: counts[0], failed: failures.length, skipped: skips.length, failures, skips, outdated }
}
