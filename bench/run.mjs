// usage: node bench/run.mjs [NAME …] [options]
//
// bench/README.md lists the names and options. The exit code is 1 if a limit was missed. Nothing else should run on the
// machine.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { limitLines, machine, writeJson } from './support/report.mjs'

const workloads = ['write_throughput', 'read_latency', 'compaction']
const suites = {
  workloads: { file: './workloads.mjs', names: workloads, entries: 200_000 },
  micro: { file: './micro.mjs', names: ['crc32c', 'bloom', 'memtable', 'skiplist', 'block', 'merge', 'micro'] },
  amplification: { file: './amplification.mjs', names: ['amplification'], entries: 2_000_000 },
  compression: { file: './compression.mjs', names: ['compression'], entries: 150_000 },
  opening: { file: './opening.mjs', names: ['opening'], entries: 2_000_000 },
  copies: { file: './copies.mjs', names: ['copies'], entries: 1_000_000 },
  gaps: { file: './gaps.mjs', names: ['gaps'], entries: 500_000 },
  calls: { file: './calls.mjs', names: ['calls'], entries: 2_000_000 },
  indexes: { file: './indexes.mjs', names: ['indexes'], entries: 1_000_000 },
  threads: { file: './threads.mjs', names: ['threads'], entries: 1_000_000 },
  level: { file: './level.mjs', names: ['level'], entries: 500_000 },
  raft: { file: './raft.mjs', names: ['raft'], entries: 200_000 },
  range_deletes: { file: './range-deletes.mjs', names: ['range_deletes'], entries: 500_000 },
  server: { file: './server.mjs', names: ['server'], entries: 400_000 },
  cluster: { file: './cluster.mjs', names: ['cluster'], entries: 300_000 },
  join: { file: './joining.mjs', names: ['join', 'join_failover'], entries: 100_000 },
  outage: { file: './outage.mjs', names: ['outage'], entries: 50_000 },
  registry: { file: './registry.mjs', names: ['registry'], entries: 4_500_000 },
  sizes: { file: './sizes.mjs', names: ['sizes'], entries: 200_000 },
  churn: { file: './churn.mjs', names: ['churn'], entries: 250_000 },
  bulk: { file: './bulk.mjs', names: ['bulk'], entries: 40_000_000 },
  memory: { file: './memory.mjs', names: ['memory'], entries: 2_000_000 },
  compare: { file: './compare.mjs', names: ['compare'] },
  machine: { file: './machine.mjs', names: ['machine'], entries: 500_000 },
  picture: { file: './picture.mjs', names: ['picture'] }
}

class UsageError extends Error {}

/** The suite of the first name. Names that no suite lists are single workloads, which the suite `workloads` checks. */
function suiteOf(names) {
  const known = Object.keys(suites).find((suite) => suites[suite].names.includes(names[0])) ?? 'workloads'
  const others = known === 'picture' || known === 'compare' ? [] : names
  const stray = others.find((name) => Object.keys(suites).some((s) => s !== known && suites[s].names.includes(name)))
  if (stray !== undefined) throw new UsageError(`${names[0]} and ${stray} are different suites: run one at a time.`)
  return known
}

function entriesOf(text, fallback) {
  if (text === undefined || fallback === undefined) return fallback
  const entries = Number(text)
  if (Number.isSafeInteger(entries) && entries >= 1000) return entries
  throw new UsageError(`--entries takes a whole number from 1000 on, not ${text}.`)
}

function bytesOf(flags, name) {
  const text = flags[name]
  if (text === undefined) return undefined
  if (/^[1-9]\d{0,7}$/.test(text)) return Number(text)
  throw new UsageError(`--${name} takes a whole number from 1 on, not ${text}.`)
}

async function main() {
  const { values: flags, positionals: names } = parseArgs({
    allowPositionals: true,
    options: {
      entries: { type: 'string' },
      rounds: { type: 'string' },
      seconds: { type: 'string' },
      'value-bytes': { type: 'string' },
      'large-value-bytes': { type: 'string' },
      out: { type: 'string' },
      only: { type: 'string' },
      profile: { type: 'boolean', default: false },
      engine: { type: 'string' }
    }
  })
  const suite = suiteOf(names)
  const entries = entriesOf(flags.entries, suites[suite].entries)
  const { run } = await import(suites[suite].file)
  if (suite === 'picture') return run({ files: names.slice(1), out: flags.out, UsageError })

  const directory = mkdtempSync(join(tmpdir(), 'varve-bench-'))
  try {
    const only = flags.only?.split(',')
    const { limits = [], ...outcome } = await run({
      names,
      flags,
      entries,
      directory,
      only,
      seconds: flags.seconds === undefined ? undefined : Number(flags.seconds),
      valueBytes: bytesOf(flags, 'value-bytes'),
      largeValueBytes: bytesOf(flags, 'large-value-bytes'),
      profile: flags.profile,
      engine: flags.engine,
      UsageError
    })
    for (const line of limitLines(limits)) console.log(line)
    if (flags.out !== undefined) writeJson(flags.out, { bench: suite, machine: machine(), entries, limits, ...outcome })
    if (!limits.every(({ met }) => met)) process.exitCode = 1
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
