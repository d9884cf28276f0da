// usage: node bench/run.mjs [NAME …] [options]
//
// bench/README.md lists the names and options. The exit code is 1 if a limit was missed. Nothing else should run on the
// machine.

import { mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { helpIfAsked } from '../scripts/support/help.mjs'
import { whileBusy } from './support/busy.mjs'
import { isTimeLimit, limitLines, machine, writeJson } from './support/report.mjs'
import { requestOf, suites, UsageError } from './support/request.mjs'
import { beginTrial, isTrial, sized } from './support/trial.mjs'

helpIfAsked(import.meta.url)

const trialEntries = 1000

/** The release check prints the remarks of the file VARVE_TEST_SUMMARY. */
function exitCodeOf(limits, reportsTimes) {
  const reported = reportsTimes ? limits.filter(isTimeLimit) : []
  const summary = process.env.VARVE_TEST_SUMMARY
  if (reportsTimes && summary) writeJson(summary, { remarks: limitLines(reported) })
  return limits.every((one) => one.met || reported.includes(one)) ? 0 : 1
}

async function main() {
  const { suite, ...request } = requestOf(process.argv.slice(2))
  const { names, flags } = request
  if (flags.trial) beginTrial()
  const entries = flags.entries === undefined ? sized(request.entries, trialEntries) : request.entries
  const { run } = await import(suites[suite].file)
  if (suite === 'picture') return run({ files: names.slice(1), out: flags.out, UsageError })

  const parent = resolve(flags.directory ?? tmpdir())
  if (!statSync(parent, { throwIfNoEntry: false })?.isDirectory())
    throw new UsageError(`${parent} is no directory. Create it, or choose another one with --directory.`)
  const directory = mkdtempSync(join(parent, 'varve-bench-'))
  const resultOf = (outcome) => ({ bench: suite, machine: machine(), entries, ...outcome })
  // A long benchmark saves what it has after each of its parts.
  const save = (outcome) => flags.out !== undefined && writeJson(flags.out, resultOf({ isPartial: true, ...outcome }))
  try {
    const measure = () => run({ ...request, entries, directory, save, UsageError })
    const { limits = [], ...outcome } = await (flags.busy ? whileBusy(measure) : measure())
    for (const line of limitLines(limits)) console.log(line)
    if (flags.out !== undefined) writeJson(flags.out, resultOf({ limits, ...outcome }))
    if (isTrial()) console.log('This was a trial: its figures mean nothing, and its limits do not count.')
    else if (flags.busy) console.log('The limits are those for a quiet machine, and do not count.')
    else process.exitCode = exitCodeOf(limits, flags['report-times'])
    if (flags.json) console.log(JSON.stringify(resultOf({ limits, ...outcome })))
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

try {
  await main()
} catch (error) {
  console.error(error instanceof UsageError || error.code?.startsWith('ERR_PARSE_ARGS') ? error.message : error)
  process.exitCode = error instanceof UsageError || error.code?.startsWith('ERR_PARSE_ARGS') ? 2 : 1
}
