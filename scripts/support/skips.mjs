// Reports skipped checks of the scripts by name, as test/support/skip.ts does for tests.
import { appendFileSync, existsSync, readFileSync } from 'node:fs'

export function reportSkip(name, reason) {
  console.warn(`skipped: ${name} (${reason})`)
  const report = process.env.VARVE_SKIP_REPORT
  if (report) appendFileSync(report, `${JSON.stringify({ name, reason })}\n`)
}

/**
 * The reason of each skip in a report, by its name.
 *
 * @param {string} report
 * @returns {Map<string, string>}
 */
export function readSkips(report) {
  const lines = existsSync(report) ? readFileSync(report, 'utf8').split('\n').filter(Boolean) : []
  return new Map(lines.map((line) => JSON.parse(line)).map(({ name, reason }) => [name, reason]))
}
