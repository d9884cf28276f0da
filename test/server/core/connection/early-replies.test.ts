// A pipeline whose groups wait one after the other gets its finished replies while the rest runs.
import { expect, test, vi } from 'vitest'
import { Job } from '../../../../server/core/execute/job.ts'
import type { Server } from '../../../../server/start/server.ts'
import { scratch } from '../../../support/directory.ts'
import { startCluster } from '../../cluster/support/steered-cluster.ts'
import { atEnd, clientOf, databaseStore, FakeClock, served } from '../../support/served.ts'
import { turns } from '../../support/turns.ts'
import { Client } from '../execute/support/client.ts'
import { commandsOfTest } from '../execute/support/commands.ts'

const commands = commandsOfTest(false)
const writeCount = 40
const repeated = (line: string): string[][] =>
  Array.from({ length: writeCount }, (_, i) => line.replaceAll('#', `${i}`).split(', ')).flatMap((requests) =>
    requests.map((request) => request.split(' '))
  )

/** A clock on which each job that writes takes this time. Returns a function that counts these jobs. */
function slowJobs(clock: FakeClock, jobMs: number): () => number {
  let jobs = 0
  const { decideAll } = Job.prototype
  const deciding = vi.spyOn(Job.prototype, 'decideAll').mockImplementation(function (this: Job, given) {
    jobs++
    clock.jump(jobMs)
    return decideAll.call(this, given)
  })
  atEnd(() => deciding.mockRestore())
  return () => jobs
}

async function single(durability: 'interval' | 'sync') {
  const clock = new FakeClock()
  return { clock, server: await served({ store: await databaseStore(scratch(), { durability }), clock, commands }) }
}

async function member(id: number) {
  const { clock, group } = await startCluster(() => ({ forwardsWrites: true, commands }))
  return { clock, server: group.server(id) }
}

function clientAt(server: Server): Client {
  const client = new Client(server)
  atEnd(() => client.close())
  return client
}

/** The number of writes to the sockets of clients during a pipeline. */
async function sendsOf(server: Server, line: string): Promise<number> {
  const before = server.statistics.counts.socketWrites
  const replies = await clientAt(server).ask(...repeated(line))
  expect(replies.at(-1)).toBe(`:${writeCount}`)
  return server.statistics.counts.socketWrites - before
}

const synced = { 'a server': () => single('sync'), 'a leader': () => member(1), 'a follower': () => member(2) }

test.each(Object.entries(synced))('%s sends the replies after each slow commit', async (_, start) => {
  const { clock, server } = await start()
  slowJobs(clock, 10)
  expect(await sendsOf(server, 'SELECT 0, INCR n')).toBe(writeCount)
})

test.each(Object.entries(synced))('%s collects the replies of fast commits', async (_, start) => {
  const { clock, server } = await start()
  slowJobs(clock, 0.5)
  expect(await sendsOf(server, 'SELECT 0, INCR n')).toBe(writeCount / 10)
})

test('without syncs, replies are collected for longer', async () => {
  const { clock, server } = await single('interval')
  slowJobs(clock, 5)
  expect(await sendsOf(server, 'SELECT 0, INCR n')).toBe(writeCount / 10)
})

test.each([1, 2])('member %i answers the first writes of a group that needs many commits', async (id) => {
  const { clock, server } = await member(id)
  const jobs = slowJobs(clock, 50)
  const sends = await sendsOf(server, 'TEST.WORK k# 3500 0 STRLEN, INCR n')
  expect(jobs()).toBeGreaterThan(writeCount / 2)
  expect(sends).toBe(jobs())
})

test('the line protocol sends its replies early too', async () => {
  const { clock, server } = await single('sync')
  const client = await clientOf(server)
  slowJobs(clock, 10)
  const replies = '+OK\n1\n'.repeat(writeCount)
  expect(await client.exchange('PUT n 1\nGET n\n'.repeat(writeCount), replies)).toBe(replies)
  expect(server.statistics.counts.socketWrites).toBe(writeCount)
})

test('a stalled commit keeps back the replies before it for at most a tick', async () => {
  const { clock, server } = await single('sync')
  const client = clientAt(server)
  const { promise: stall, resolve } = Promise.withResolvers<void>()
  const { run } = Job.prototype
  using runs = vi.spyOn(Job.prototype, 'run').mockImplementation(function (this: Job) {
    return this.first.name === 'DECR' ? stall.then(() => run.call(this)) : run.call(this)
  })
  const replies = client.ask(['INCR', 'n'], ['SELECT', '0'], ['DECR', 'n'])
  await expect.poll(() => runs.mock.calls.length).toBe(2)
  clock.pass(1)
  await turns(5)
  const early = [...client.replies]
  resolve()
  expect([early, await replies]).toEqual([
    [':1', '+OK'],
    [':1', '+OK', ':0']
  ])
})
