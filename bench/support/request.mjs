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
    names: ['crc32c', 'bloom', 'memtable', 'skiplist', 'block', 'merge', 'micro']
  },
  amplification: { file: './gates/amplification.mjs', names: ['amplification'], entries: 2_000_000 },
  compression: { file: './profiling/compression.mjs', names: ['compression'], entries: 150_000 },
  encryption: { file: './profiling/encryption.mjs', names: ['encryption'], entries: 200_000 },
  opening: { file: './profiling/opening.mjs', names: ['opening'], entries: 2_000_000 },
  databases: { file: './gates/databases.mjs', names: ['databases'] },
  descriptors: { file: './gates/descriptors.mjs', names: ['descriptors'] },
  serve: { file: './profiling/serve.mjs', names: ['serve'] },
  starts: { file: './profiling/starts.mjs', names: ['starts'] },
  soak: { file: './profiling/soak.mjs', names: ['soak'], entries: 5_000 },
  copies: { file: './profiling/copies.mjs', names: ['copies'], entries: 1_000_000 },
  archive: { file: './gates/archive.mjs', names: ['archive'], entries: 2_000_000 },
  long_copy: { file: './profiling/long-copy.mjs', names: ['long_copy'], entries: 10_000_000 },
  gaps: { file: './profiling/gaps.mjs', names: ['gaps'], entries: 500_000 },
  calls: { file: './profiling/calls.mjs', names: ['calls'], entries: 2_000_000 },
  turns: { file: './profiling/turns.mjs', names: ['turns'] },
  indexes: { file: './profiling/indexes.mjs', names: ['indexes'], entries: 1_000_000 },
  search: { file: './profiling/search.mjs', names: ['search'] },
  feeds: { file: './profiling/feeds.mjs', names: ['feeds'], entries: 4_000 },
  vectors: { file: './profiling/vectors.mjs', names: ['vectors'], entries: 100_000 },
  scripts: { file: './profiling/scripts.mjs', names: ['scripts'], entries: 4_000 },
  queues: { file: './figures/queues.mjs', names: ['queues'], entries: 20_000 },
  zones: { file: './profiling/zones.mjs', names: ['zones'] },
  queue_bulk: { file: './profiling/queue-bulk.mjs', names: ['queue_bulk'], entries: 100_000 },
  eviction: { file: './profiling/eviction.mjs', names: ['eviction'], entries: 100_000 },
  key_counts: { file: './profiling/key-counts.mjs', names: ['key_counts'], entries: 1_000_000 },
  waits: { file: './profiling/waits.mjs', names: ['waits'], entries: 10_000 },
  collections: { file: './profiling/collections.mjs', names: ['collections'], entries: 1_000_000 },
  commands: { file: './profiling/commands.mjs', names: ['commands'], entries: 100_000 },
  counts: { file: './profiling/counts.mjs', names: ['counts'], entries: 30_000 },
  collections_memory: { file: './profiling/collections-memory.mjs', names: ['collections_memory'], entries: 2_000_000 },
  threads: { file: './profiling/threads.mjs', names: ['threads'], entries: 1_000_000 },
  processes: { file: './profiling/processes.mjs', names: ['processes'], entries: 200_000 },
  level: { file: './profiling/level.mjs', names: ['level'], entries: 500_000 },
  raft: { file: './profiling/raft.mjs', names: ['raft'], entries: 200_000 },
  range_deletes: { file: './profiling/range-deletes.mjs', names: ['range_deletes'], entries: 500_000 },
  terabyte: { file: './profiling/terabyte.mjs', names: ['terabyte'] },
  server: { file: './figures/server.mjs', names: ['server'], entries: 400_000 },
  cores: { file: './figures/cores.mjs', names: ['cores'] },
  cluster: { file: './figures/cluster.mjs', names: ['cluster'], entries: 300_000 },
  elections: { file: './gates/elections.mjs', names: ['elections'] },
  partitions: { file: './profiling/partitions.mjs', names: ['partitions'] },
  noise: { file: './profiling/noise.mjs', names: ['noise'], entries: 1_000_000 },
  setup: { file: './profiling/setup.mjs', names: ['setup'] },
  join: { file: './profiling/joining.mjs', names: ['join', 'join_failover'], entries: 100_000 },
  replace: { file: './figures/replace.mjs', names: ['replace'], entries: 5_000_000 },
  shard_cost: { file: './profiling/shard-cost.mjs', names: ['shard_cost'], entries: 100_000 },
  shard_move: { file: './profiling/shard-move.mjs', names: ['shard_move'], entries: 2_000_000 },
  outage: { file: './profiling/outage.mjs', names: ['outage'], entries: 50_000 },
  failover: { file: './profiling/failover.mjs', names: ['failover'], entries: 100_000 },
  backlog: {
    file: './profiling/backlog.mjs',
    names: ['backlog', 'backlog_random', 'backlog_mixed'],
    entries: 10_000_000
  },
  redis_import: { file: './profiling/redis-import.mjs', names: ['redis_import'] },
  redis_aof: { file: './profiling/redis-aof.mjs', names: ['redis_aof'] },
  redis_follow: { file: './profiling/redis-follow.mjs', names: ['redis_follow'] },
  redis_export: { file: './profiling/redis-export.mjs', names: ['redis_export'] },
  everyday: { file: './figures/everyday.mjs', names: ['everyday'], entries: 200_000 },
  structures: { file: './profiling/structures.mjs', names: ['structures'], entries: 100_000 },
  registry: { file: './profiling/registry.mjs', names: ['registry'], entries: 4_500_000 },
  sizes: { file: './figures/sizes.mjs', names: ['sizes'], entries: 200_000 },
  churn: { file: './figures/churn.mjs', names: ['churn'], entries: 250_000 },
  bulk: { file: './profiling/bulk.mjs', names: ['bulk'], entries: 40_000_000 },
  memory: { file: './profiling/memory.mjs', names: ['memory'], entries: 2_000_000 },
  capacity: { file: './figures/capacity.mjs', names: ['capacity'] },
  beyond_memory: { file: './figures/beyond-memory.mjs', names: ['beyond_memory'], entries: 4_000_000 },
  large_server: { file: './figures/large-server.mjs', names: ['large_server'], entries: 1_000_000 },
  steady_writes: { file: './figures/steady-writes.mjs', names: ['steady_writes'], entries: 1_500_000 },
  compare: { file: './figures/compare.mjs', names: ['compare'] },
  regressions: { file: './gates/regressions.mjs', names: ['regressions'] },
  manual: { file: './figures/manual.mjs', names: ['manual'] },
  machine: { file: './profiling/machine.mjs', names: ['machine'], entries: 500_000 },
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
