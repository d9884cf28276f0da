// A cluster becomes sharded, grows to three shards and shrinks to two, while unmodified clients of Redis Cluster work.
import { execFile } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { Queue, Worker } from 'bullmq'
import { Cluster } from 'ioredis'
import { expect, onTestFinished, test } from 'vitest'
import { campaign, report } from '../../support/campaign.ts'
import { skipUnless } from '../../support/skip.ts'
import { Counter, libraries, progressOf } from '../cluster/support/counters.ts'
import { type Node, withoutElectionsUnderLoad } from '../cluster/support/nodes.ts'
import { spreadTags, storedKeys } from './support/load.ts'
import { needsEtcd, ShardProcesses } from './support/shards.ts'

const name = 'clients of shards'
const tags = spreadTags(6)
const numbers = (count: number): number[] => Array.from({ length: count }, (_, i) => i)

function connect({ port }: Node): Cluster {
  // BullMQ reports an error if its first CLUSTER SLOTS exceeds this limit, which is 1 s by default.
  const options = { slotsRefreshTimeout: 120_000, redisOptions: { maxRetriesPerRequest: null } }
  const cluster = new Cluster([{ host: '127.0.0.1', port }], options)
  onTestFinished(() => cluster.disconnect())
  return cluster
}

async function expectCheckPasses({ port }: Node, masters: number): Promise<void> {
  const check = () => promisify(execFile)('redis-cli', ['--cluster', 'check', `127.0.0.1:${port}`])
  const output = new RegExp(`keys in ${masters} masters.*All nodes agree.*All 16384 slots covered`, 's')
  await expect.poll(async () => (await check()).stdout).toMatch(output)
}

async function fill(redis: Cluster, strings: number): Promise<void> {
  const members = numbers(1_000)
  const pairs = members.flatMap((n) => [n, `member ${n}`])
  await Promise.all(numbers(strings).map((n) => redis.set(`string ${n}`, 'x'.repeat(200))))
  for (const tag of tags) {
    await redis
      .multi()
      .hset(`${tag}hash`, ...pairs)
      .zadd(`${tag}sorted`, ...pairs)
      .rpush(`${tag}list`, ...members)
      .sadd(`${tag}set`, ...members)
      .setbit(`${tag}bits`, 100_000, 1)
      .xadd(`${tag}stream`, '1-1', 'field', 'value')
      .xgroup('CREATE', `${tag}stream`, 'group', 0)
      .xreadgroup('GROUP', 'group', 'consumer', 'STREAMS', `${tag}stream`, '>')
      .expire(`${tag}hash`, 86_400)
      .exec()
  }
}

function filledValues(redis: Cluster): Promise<unknown[]> {
  const keys = tags.flatMap((tag) => ['hash', 'sorted', 'list', 'set', 'bits', 'stream'].map((type) => tag + type))
  return Promise.all(keys.flatMap((key) => [redis.dumpBuffer(key), redis.pexpiretime(key)]))
}

/** Adds jobs until `end`, which checks that each has run once. */
function startQueue(connection: Cluster, tag: string, pauseMs: number) {
  const options = { connection: connection as never }
  const [done, errors] = [[] as number[], [] as string[]]
  const queue = new Queue(tag, options).on('error', (error) => errors.push(String(error)))
  const worker = new Worker(tag, async (job) => void done.push(job.data.n), { ...options, lockDuration: 600_000 })
  worker.on('error', (error) => errors.push(String(error)))
  let [added, isEnding] = [0, false]
  const adding = (async () => {
    for (; !isEnding; await sleep(pauseMs)) await queue.add('job', { n: added }, { delay: added++ % 5 === 0 ? 50 : 0 })
  })().catch((error) => errors.push(String(error)))
  return async function end(): Promise<number> {
    isEnding = true
    await adding
    expect(errors).toEqual([])
    await expect.poll(() => queue.getCompletedCount()).toBe(added)
    expect(done.sort((a, b) => a - b)).toEqual(numbers(added))
    await Promise.all([worker.close(), queue.close()])
    return added
  }
}

test.runIf(skipUnless(...needsEtcd))('no write is lost or doubled while shards come and go', async () => {
  const { size, strings, stepMs, jobMs } = campaign(name, {
    short: { size: 1, strings: 2_000, stepMs: 100, jobMs: 250 },
    long: { size: 3, strings: 100_000, stepMs: 0, jobMs: 20 }
  })
  const groups = { a: size, b: 3, c: size }
  await using shards = await ShardProcesses.start({ groups, optionsOf: () => withoutElectionsUnderLoad })
  const redis = connect(await shards.group('a').leader())
  await fill(redis, strings)
  const filled = await filledValues(redis)
  expect(filled).not.toContain(null)
  const waits = tags.map((tag) => connect(shards.node()).blpop(`${tag}awaited`, 0))
  const counters: Counter[] = []
  onTestFinished(() => void Promise.all(counters.map((counter) => counter.end())))
  for (const [library, open] of libraries.filter(([library]) => !library.includes('Sentinel'))) {
    const step = await open([shards.node().port])
    counters.push(...tags.map((tag) => new Counter(library, tag + library, (key) => sleep(stepMs, key).then(step))))
  }
  const queueEnds = tags.map((tag) => startQueue(redis, tag, jobMs))
  await progressOf(counters)

  await shards.join()
  await shards.run(['rebalance'])
  await progressOf(counters)
  await expectCheckPasses(shards.node('c'), 3)
  expect(await filledValues(redis)).toEqual(filled)

  await shards.run(['remove', 'a'])
  await progressOf(counters)
  await expectCheckPasses(shards.node('b'), 2)
  expect(await filledValues(redis)).toEqual(filled)

  await Promise.all(counters.map((counter) => counter.end()))
  expect(counters.flatMap(({ failures, losses }) => [...failures, ...losses])).toEqual([])
  expect(counters.filter(({ surplus }) => surplus !== 0).map(({ library }) => library)).toEqual([])
  for (const tag of tags) await redis.rpush(`${tag}awaited`, 'element')
  expect(await Promise.all(waits)).toEqual(tags.map((tag) => [`${tag}awaited`, 'element']))
  const jobs = await Promise.all(queueEnds.map((end) => end()))
  const stored = await storedKeys(shards)
  expect(numbers(strings).filter((n) => !stored.has(`string ${n}`))).toEqual([])
  report(name, { jobs, increments: counters.reduce((sum, { steps }) => sum + steps, 0) })
})
