// `varve bench`: measures the throughput of a server and the percentiles of its latency. All its keys begin with
// `varve-bench:`; it removes them at the end.
import { Command, InvalidArgumentError } from 'commander'
import { noBytes, prefixEnd } from '../../../lib/internal/base.ts'
import type { RequestArgument } from '../../base/protocol/resp-requests.ts'
import { rangeOf } from '../../base/topology/shards/map.ts'
import { slotOf } from '../../base/topology/slots.ts'
import { addClientFlags, type ClientFlags, targetOf } from '../../tooling/connection/address.ts'
import { atLeaderOf, mapAt, shardsByName } from '../../tooling/connection/shards.ts'
import { type Target, Wire } from '../../tooling/connection/wire.ts'
import { connectionExit } from '../../tooling/terminal/exit.ts'
import { examples, print, printJson, say } from '../../tooling/terminal/output.ts'
import { Progress } from '../../tooling/terminal/progress.ts'
import { type LoadResult, runLoad, withWire } from './load.ts'

interface BenchFlags extends ClientFlags {
  readonly clients: number
  readonly pipeline: number
  readonly requests: number
  readonly size: number
  readonly keys: number
  readonly tests: readonly TestName[]
  readonly seed: number
  readonly keep?: boolean
}

const testNames = ['set', 'get', 'incr', 'mget', 'range'] as const

type TestName = (typeof testNames)[number]

export const benchCommand = (): Command =>
  addClientFlags(new Command('bench'))
    .description('measure the throughput and latency of a server; the keys that it writes are removed afterwards')
    .option('-c, --clients <n>', 'connections', count, 50)
    .option('-P, --pipeline <n>', 'unanswered requests per connection', count, 1)
    .option('-n, --requests <n>', 'requests per test', count, 100_000)
    .option('-d, --size <bytes>', 'size of each value', count, 100)
    .option('-r, --keys <n>', 'number of different keys', count, 10_000)
    .option('-t, --tests <names>', `tests to run, separated by commas: ${testNames.join(',')}`, parseTests, testNames)
    .option('--seed <n>', 'seed of the random choice of keys', count, 1)
    .option('--keep', 'do not remove the keys afterwards')
    .addHelpText(
      'after',
      examples('varve bench', 'varve bench -c 10 -P 16 -n 20000 -t set,get', 'varve bench -n 1000 -d 1000 --json')
    )
    .action(async (flags: BenchFlags) => {
      const target = await targetOf(flags)
      try {
        await bench(target, flags)
      } catch (error) {
        throw connectionExit(error, target)
      }
    })

function count(text: string): number {
  const number = Number(text)
  if (!/^\d+$/.test(text) || number < 1 || !Number.isSafeInteger(number)) {
    throw new InvalidArgumentError('It must be a whole number, 1 or more.')
  }
  return number
}

function parseTests(text: string): readonly TestName[] {
  const names = text.split(',').map((name) => name.trim().toLowerCase())
  const tests = names.flatMap((name) => testNames.find((test) => test === name) ?? [])
  if (tests.length !== names.length) throw new InvalidArgumentError(`There are ${testNames.join(', ')}.`)
  return tests
}

const prefix = 'varve-bench:'

/** The keys of one server. Those of a shard have a hash tag, so that MGET works. */
interface Share {
  readonly target: Target
  readonly start: string
  readonly keys: number
}

async function fill(wire: Wire, share: Share, size: number): Promise<Share> {
  const value = Buffer.alloc(size, 'x')
  for (let i = 0; i < share.keys; i++) {
    await wire.room()
    // Only the last call is awaited: replies come in order, and a lost connection rejects it too.
    void wire.call('SET', keyOf(share, i), value).catch(() => {})
  }
  await wire.call('SET', keyOf(share, 0), value)
  return share
}

/** Adds each share to the list once it has keys. */
async function fillShares(server: Target, { keys, size }: BenchFlags, shares: Share[]): Promise<void> {
  await using wire = await Wire.connect(server)
  const map = (await mapAt(wire))?.map
  if (map === undefined) {
    shares.push(await fill(wire, { target: server, start: prefix, keys }, size))
    return
  }
  const owners = shardsByName(map).filter(({ id }) => map.ranges.some(({ shardId }) => shardId === id))
  for (const shard of owners) {
    let tag = 0
    while (rangeOf(map.ranges, slotOf(Buffer.from(String(tag))))?.shardId !== shard.id) tag++
    const share = { start: `${prefix}{${tag}}`, keys: Math.ceil(keys / owners.length) }
    shares.push(
      await atLeaderOf(shard, server, (leader) => fill(leader.wire, { ...share, target: leader.target }, size))
    )
  }
}

async function bench(server: Target, flags: BenchFlags): Promise<void> {
  const shares: Share[] = []
  try {
    await fillShares(server, flags, shares)
    if (!flags.json) print(headLine())
    for (const test of flags.tests) {
      const outcome = await measured(shares, test, flags)
      if (flags.json) printJson(resultOf(test, outcome, flags))
      else print(lineOf(test, outcome))
    }
  } finally {
    for (const { target } of flags.keep ? [] : shares) {
      const cleaned = withWire(target, (wire) =>
        wire.call('DELRANGE', prefix, prefixEnd(Buffer.from(prefix)) ?? noBytes)
      )
      await cleaned.catch(() => say(`The keys that begin with ${prefix} could not be removed.`))
    }
  }
}

async function measured(shares: readonly Share[], test: TestName, flags: BenchFlags): Promise<LoadResult> {
  const { clients, pipeline, requests } = flags
  const progress = new Progress(test)
  const load = { clients: Math.min(clients, requests), pipeline, requests }
  const sites = shares.map((share) => ({ target: share.target, next: requestsOf(test, share, flags) }))
  try {
    return await runLoad(sites, load, (done) => {
      // Progress is shown on a terminal only: in a log file its lines would be noise.
      if (process.stderr.isTTY) progress.update({ done, total: requests, count: done })
    })
  } finally {
    progress.end()
  }
}

const mgetKeys = 10
const rangeEntries = 100

function requestsOf(test: TestName, share: Share, { size, seed }: BenchFlags): () => readonly RequestArgument[] {
  const value = Buffer.alloc(size, 'x')
  let state = seed >>> 0
  // A linear congruential generator: its cost is negligible beside that of a request.
  const key = (): string => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0
    return keyOf(share, Math.floor((state / 2 ** 32) * share.keys))
  }
  switch (test) {
    case 'set':
      return () => ['SET', key(), value]
    case 'get':
      return () => ['GET', key()]
    case 'incr':
      return () => ['INCR', `${share.start}counter`]
    case 'mget':
      return () => ['MGET', ...Array.from({ length: mgetKeys }, key)]
    case 'range':
      return () => ['RANGE', key(), '', 'LIMIT', rangeEntries]
  }
}

const keyOf = ({ start }: Share, number: number): string => `${start}${String(number).padStart(12, '0')}`

const quantiles = [0.5, 0.95, 0.99, 0.999] as const

const percentileName = (share: number): string => `p${String(share * 100).replace('.', '')}`

const columns = (cells: readonly string[]): string =>
  cells.map((cell, i) => (i === 0 ? cell.padEnd(8) : cell.padStart(12))).join('')

const headLine = (): string => columns(['test', 'ops/s', 'mean ms', ...quantiles.map(percentileName), 'max ms'])

function lineOf(test: TestName, { requests, seconds, latencies }: LoadResult): string {
  const times = [latencies.meanMs, ...quantiles.map((share) => latencies.percentileMs(share)), latencies.maxMs]
  return columns([test, String(Math.round(requests / seconds)), ...times.map((ms) => ms.toFixed(3))])
}

function resultOf(test: TestName, { requests, seconds, latencies }: LoadResult, flags: BenchFlags): object {
  const rounded = (ms: number): number => Math.round(ms * 1000) / 1000
  const percentiles = quantiles.map((share) => [`${percentileName(share)}Ms`, rounded(latencies.percentileMs(share))])
  return {
    test,
    clients: flags.clients,
    pipeline: flags.pipeline,
    valueBytes: flags.size,
    requests,
    seconds: rounded(seconds),
    opsPerSecond: Math.round(requests / seconds),
    meanMs: rounded(latencies.meanMs),
    ...Object.fromEntries(percentiles),
    maxMs: rounded(latencies.maxMs)
  }
}
