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
  workloads: { file: './workloads.mjs', names: [...groups, ...workloads], entries: 200_000 },
  micro: { file: './micro.mjs', names: ['crc32c', 'bloom', 'memtable', 'skiplist', 'block', 'merge', 'micro'] },
  amplification: { file: './amplification.mjs', names: ['amplification'], entries: 2_000_000 },
  compression: { file: './compression.mjs', names: ['compression'], entries: 150_000 },
  encryption: { file: './encryption.mjs', names: ['encryption'], entries: 200_000 },
  opening: { file: './opening.mjs', names: ['opening'], entries: 2_000_000 },
  databases: { file: './databases.mjs', names: ['databases'] },
  descriptors: { file: './descriptors.mjs', names: ['descriptors'] },
  serve: { file: './serve.mjs', names: ['serve'] },
  starts: { file: './starts.mjs', names: ['starts'] },
  soak: { file: './soak.mjs', names: ['soak'], entries: 5_000 },
  copies: { file: './copies.mjs', names: ['copies'], entries: 1_000_000 },
  archive: { file: './archive.mjs', names: ['archive'], entries: 2_000_000 },
  long_copy: { file: './long-copy.mjs', names: ['long_copy'], entries: 10_000_000 },
  gaps: { file: './gaps.mjs', names: ['gaps'], entries: 500_000 },
  calls: { file: './calls.mjs', names: ['calls'], entries: 2_000_000 },
  turns: { file: './turns.mjs', names: ['turns'] },
  indexes: { file: './indexes.mjs', names: ['indexes'], entries: 1_000_000 },
  search: { file: './search.mjs', names: ['search'] },
  feeds: { file: './feeds.mjs', names: ['feeds'], entries: 4_000 },
  vectors: { file: './vectors.mjs', names: ['vectors'], entries: 100_000 },
  scripts: { file: './scripts.mjs', names: ['scripts'], entries: 4_000 },
  queues: { file: './queues.mjs', names: ['queues'], entries: 20_000 },
  zones: { file: './zones.mjs', names: ['zones'] },
  queue_bulk: { file: './queue-bulk.mjs', names: ['queue_bulk'], entries: 100_000 },
  eviction: { file: './eviction.mjs', names: ['eviction'], entries: 100_000 },
  key_counts: { file: './key-counts.mjs', names: ['key_counts'], entries: 1_000_000 },
  waits: { file: './waits.mjs', names: ['waits'], entries: 10_000 },
  collections: { file: './collections.mjs', names: ['collections'], entries: 1_000_000 },
  commands: { file: './commands.mjs', names: ['commands'], entries: 100_000 },
  counts: { file: './counts.mjs', names: ['counts'], entries: 30_000 },
  collections_memory: { file: './collections-memory.mjs', names: ['collections_memory'], entries: 2_000_000 },
  threads: { file: './threads.mjs', names: ['threads'], entries: 1_000_000 },
  processes: { file: './processes.mjs', names: ['processes'], entries: 200_000 },
  level: { file: './level.mjs', names: ['level'], entries: 500_000 },
  raft: { file: './raft.mjs', names: ['raft'], entries: 200_000 },
  range_deletes: { file: './range-deletes.mjs', names: ['range_deletes'], entries: 500_000 },
  terabyte: { file: './terabyte.mjs', names: ['terabyte'] },
  server: { file: './server.mjs', names: ['server'], entries: 400_000 },
  cores: { file: './cores.mjs', names: ['cores'] },
  cluster: { file: './cluster.mjs', names: ['cluster'], entries: 300_000 },
  elections: { file: './elections.mjs', names: ['elections'] },
  partitions: { file: './partitions.mjs', names: ['partitions'] },
  noise: { file: './noise.mjs', names: ['noise'], entries: 1_000_000 },
  setup: { file: './setup.mjs', names: ['setup'] },
  join: { file: './joining.mjs', names: ['join', 'join_failover'], entries: 100_000 },
  replace: { file: './replace.mjs', names: ['replace'], entries: 5_000_000 },
  shard_cost: { file: './shard-cost.mjs', names: ['shard_cost'], entries: 100_000 },
  shard_move: { file: './shard-move.mjs', names: ['shard_move'], entries: 2_000_000 },
  outage: { file: './outage.mjs', names: ['outage'], entries: 50_000 },
  failover: { file: './failover.mjs', names: ['failover'], entries: 100_000 },
  backlog: { file: './backlog.mjs', names: ['backlog', 'backlog_random', 'backlog_mixed'], entries: 10_000_000 },
  redis_import: { file: './redis-import.mjs', names: ['redis_import'] },
  redis_aof: { file: './redis-aof.mjs', names: ['redis_aof'] },
  redis_follow: { file: './redis-follow.mjs', names: ['redis_follow'] },
  redis_export: { file: './redis-export.mjs', names: ['redis_export'] },
  everyday: { file: './everyday.mjs', names: ['everyday'], entries: 200_000 },
  structures: { file: './structures.mjs', names: ['structures'], entries: 100_000 },
  registry: { file: './registry.mjs', names: ['registry'], entries: 4_500_000 },
  sizes: { file: './sizes.mjs', names: ['sizes'], entries: 200_000 },
  churn: { file: './churn.mjs', names: ['churn'], entries: 250_000 },
  bulk: { file: './bulk.mjs', names: ['bulk'], entries: 40_000_000 },
  memory: { file: './memory.mjs', names: ['memory'], entries: 2_000_000 },
  capacity: { file: './capacity.mjs', names: ['capacity'] },
  beyond_memory: { file: './beyond-memory.mjs', names: ['beyond_memory'], entries: 4_000_000 },
  large_server: { file: './large-server.mjs', names: ['large_server'], entries: 1_000_000 },
  steady_writes: { file: './steady-writes.mjs', names: ['steady_writes'], entries: 1_500_000 },
  compare: { file: './compare.mjs', names: ['compare'] },
  regressions: { file: './regressions.mjs', names: ['regressions'] },
  manual: { file: './manual.mjs', names: ['manual'] },
  machine: { file: './machine.mjs', names: ['machine'], entries: 500_000 },
  picture: { file: './picture.mjs', names: ['picture'] }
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
