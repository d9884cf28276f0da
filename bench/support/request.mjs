// The names and options of `npm run bench`.

import { parseArgs } from 'node:util'

const workloads = [
  'fillseq',
  'fillrandom',
  'overwrite',
  'fillsync',
  'fillbatch',
  'readrandom',
  'readsync',
  'readmissing',
  'readseq',
  'readreverse',
  'seekrandom',
  'compact'
]
const groups = ['write_throughput', 'read_latency', 'compaction']
/** The files are relative to bench/. */
export const suites = {
  workloads: { file: './profiling/workloads.mjs', names: [...groups, ...workloads], entries: 200_000 },
  micro: {
    file: './profiling/micro.mjs',
    names: ['crc32c', 'bloom', 'memtable', 'block', 'merge', 'micro']
  },
  amplification: { file: './gates/amplification.mjs', names: ['amplification'], entries: 2_000_000 },
  encryption: { file: './profiling/encryption.mjs', names: ['encryption'], entries: 200_000 },
  databases: { file: './gates/databases.mjs', names: ['databases'] },
  descriptors: { file: './gates/descriptors.mjs', names: ['descriptors'] },
  archive: { file: './gates/archive.mjs', names: ['archive'], entries: 2_000_000 },
  long_copy: { file: './profiling/long-copy.mjs', names: ['long_copy'], entries: 10_000_000 },
  gaps: { file: './profiling/gaps.mjs', names: ['gaps'], entries: 500_000 },
  turns: { file: './profiling/turns.mjs', names: ['turns'] },
  vectors: { file: './profiling/vectors.mjs', names: ['vectors'], entries: 100_000 },
  queues: { file: './figures/queues.mjs', names: ['queues'], entries: 20_000 },
  zones: { file: './profiling/zones.mjs', names: ['zones'] },
  waits: { file: './profiling/waits.mjs', names: ['waits'], entries: 10_000 },
  counts: { file: './profiling/counts.mjs', names: ['counts'], entries: 30_000 },
  raft: { file: './profiling/raft.mjs', names: ['raft'], entries: 200_000 },
  terabyte: { file: './profiling/terabyte.mjs', names: ['terabyte'] },
  server: { file: './figures/server.mjs', names: ['server'], entries: 400_000 },
  cores: { file: './figures/cores.mjs', names: ['cores'] },
  cluster: { file: './figures/cluster.mjs', names: ['cluster'], entries: 300_000 },
  elections: { file: './gates/elections.mjs', names: ['elections'] },
  replace: { file: './figures/replace.mjs', names: ['replace'], entries: 5_000_000 },
  everyday: { file: './figures/everyday.mjs', names: ['everyday'], entries: 200_000 },
  sizes: { file: './figures/sizes.mjs', names: ['sizes'], entries: 200_000 },
  churn: { file: './figures/churn.mjs', names: ['churn'], entries: 250_000 },
  capacity: { file: './figures/capacity.mjs', names: ['capacity'] },
  beyond_memory: { file: './figures/beyond-memory.mjs', names: ['beyond_memory'], entries: 4_000_000 },
  large_server: { file: './figures/large-server.mjs', names: ['large_server'], entries: 1_000_000 },
  steady_writes: { file: './figures/steady-writes.mjs', names: ['steady_writes'], entries: 1_500_000 },
  compare: { file: './figures/compare.mjs', names: ['compare'] },
  regressions: { file: './gates/regressions.mjs', names: ['regressions'] },
  manual: { file: './figures/manual.mjs', names: ['manual'] },
  picture: { file: './figures/picture.mjs', names: ['picture'] }
}

export class UsageError extends Error {}

function suiteOf(names) {
  const ownerOf = (name) => {
    const owner = Object.keys(suites).find((suite) => suites[suite].names.includes(name))
    if (owner !== undefined) return owner
    const all = Object.values(suites).flatMap((suite) => suite.names)
    throw new UsageError(`There is no bench ${name}. The names are ${all.join(', ')}.`)
  }
  const suite = names.length === 0 ? 'workloads' : ownerOf(names[0])
  // The further names of these two are their arguments.
  if (suite === 'picture' || suite === 'compare') return suite
  const stray = names.find((name) => ownerOf(name) !== suite)
  if (stray !== undefined) throw new UsageError(`${names[0]} and ${stray} are different suites: run one at a time.`)
  return suite
}

function entriesOf(text, fallback) {
  if (text === undefined || fallback === undefined) return fallback
  const entries = Number(text)
  if (Number.isSafeInteger(entries) && entries >= 1000) return entries
  throw new UsageError(`--entries takes a whole number from 1000 on, not ${text}.`)
}

function numberOf(flags, name) {
  const text = flags[name]
  if (text === undefined) return undefined
  if (/^[1-9]\d{0,7}$/.test(text)) return Number(text)
  throw new UsageError(`--${name} takes a whole number from 1 on, not ${text}.`)
}

/** Checks a command line, and returns its suite and the options for the suite's `run`. */
export function requestOf(args) {
  const { values: flags, positionals: names } = parseArgs({
    args,
    allowPositionals: true,
    options: {
      entries: { type: 'string' },
      count: { type: 'string' },
      rounds: { type: 'string' },
      seconds: { type: 'string' },
      'value-bytes': { type: 'string' },
      'large-value-bytes': { type: 'string' },
      'memory-mib': { type: 'string' },
      percent: { type: 'string' },
      directory: { type: 'string' },
      json: { type: 'boolean', default: false },
      out: { type: 'string' },
      only: { type: 'string' },
      profile: { type: 'boolean', default: false },
      busy: { type: 'boolean', default: false },
      'report-times': { type: 'boolean', default: false },
      trial: { type: 'boolean', default: false },
      instructions: { type: 'boolean', default: false },
      baseline: { type: 'string' },
      checkout: { type: 'string' },
      engine: { type: 'string' }
    }
  })
  const suite = suiteOf(names)
  return {
    suite,
    names,
    flags,
    entries: entriesOf(flags.entries, suites[suite].entries),
    count: numberOf(flags, 'count'),
    rounds: numberOf(flags, 'rounds'),
    only: flags.only?.split(','),
    seconds: flags.seconds === undefined ? undefined : Number(flags.seconds),
    valueBytes: numberOf(flags, 'value-bytes'),
    largeValueBytes: numberOf(flags, 'large-value-bytes'),
    memoryMiB: numberOf(flags, 'memory-mib'),
    profile: flags.profile,
    engine: flags.engine
  }
}
