// Clients that arrive at a fixed rate and close their connections without a reply, while syncs are slow. Time is virtual.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { MemorySocket } from '../../../../server/base/net/memory-socket.ts'
import type { ClosedEvent } from '../../../../server/core/services/closed-connections.ts'
import { DatabaseWrites } from '../../../../server/core/store/database-writes.ts'
import { needsRequests } from '../../../../server/core/store/signals.ts'
import type { Server } from '../../../../server/start/server.ts'
import { recordAt } from '../../cluster/shards/ownership/support.ts'
import { ServedMembers, TickClock } from '../../cluster/support/served-members.ts'
import { connectTo } from '../../support/ask.ts'
import { respOf } from '../../support/raw-client.ts'
import { atEnd, databaseStore, served } from '../../support/served.ts'
import { stopTurnClock } from '../../support/turns.ts'

const ticksPerSecond = 40
const syncTicks = 2

interface Disk {
  isStalled: boolean
  isSlow: boolean
}

interface Site {
  readonly server: Server
  tick(): Promise<void>
}

type OnEvent = (event: ClosedEvent) => void

async function standAlone(disk: Disk, onClosedEvent: OnEvent): Promise<Site> {
  const clock = new TickClock()
  const store = await databaseStore(undefined, { durability: 'sync' })
  const real: Promise<unknown>[] = []
  const next: (() => void)[] = []
  let syncing: (() => void)[] = []
  let ticks = 0
  for (const name of ['decide', 'putZeroCopy'] as const) {
    const write = DatabaseWrites.prototype[name] as (...args: unknown[]) => Promise<void>
    const spy = vi.spyOn(DatabaseWrites.prototype, name)
    spy.mockImplementation(function (this: DatabaseWrites, ...args: unknown[]) {
      const written = write.apply(this, args)
      real.push(written)
      return disk.isSlow ? new Promise<void>((resolve) => next.push(resolve)).then(() => written) : written
    })
    onTestFinished(() => spy.mockRestore())
  }
  const tick = async (): Promise<void> => {
    clock.tick()
    if (!disk.isStalled && ++ticks % syncTicks === 0) for (const resolve of syncing.splice(0)) resolve()
    do {
      await Promise.all(real.splice(0))
      for (let i = 0; i < 6; i++) await nextTurn()
    } while (real.length > 0)
    if (syncing.length === 0) syncing = next.splice(0)
  }
  return { server: await served({ store, clock, onClosedEvent }), tick }
}

const member =
  (id: number) =>
  async (disk: Disk, onClosedEvent: OnEvent): Promise<Site> => {
    const syncMs = () => (disk.isStalled ? Infinity : disk.isSlow ? (1_000 * syncTicks) / ticksPerSecond : 0)
    const cluster = await ServedMembers.start(1, { syncMs }, { onClosedEvent })
    return { server: cluster.server(id), tick: () => cluster.members.pass(1) }
  }

const sites = { 'a server': standAlone, 'a leader': member(1), 'a follower': member(2) }

/** Each appends the number of its client to `jobs`. */
const shapes = {
  writes: ['INCR count', 'APPEND jobs #'],
  'a transaction': ['MULTI', 'INCR count', 'APPEND jobs #', 'EXEC'],
  'a script': ["EVAL redis.call('APPEND','jobs',ARGV[1]) 0 #"],
  'a handshake and a SET': ['CLIENT SETNAME web', 'SELECT 0', 'SET last #', 'APPEND jobs #', 'PUBLISH added #'],
  'reads between writes': ['GET count', 'INCR count', 'STRLEN jobs', 'APPEND jobs #', 'GET count', 'INCR count'],
  'scans between writes': ['HSCAN h 0', 'INCR count', 'HSCAN h 0', 'APPEND jobs #', 'HSCAN h 0', 'INCR count']
}

type Names = readonly [keyof typeof sites, keyof typeof shapes]

async function start(...[site, shape]: Names) {
  stopTurnClock()
  const disk = { isStalled: false, isSlow: false }
  const events: string[] = []
  const { server, tick } = await sites[site](disk, ({ event }) => events.push(event))
  const ask = await connectTo(server.address)
  await ask('EVAL return 0')
  disk.isSlow = true
  const clients: { socket: MemorySocket; isServed: boolean }[] = []
  const send = (lines = shapes[shape]) => {
    const pair = MemorySocket.pair()
    const client = { socket: pair.client, isServed: false }
    let replies = ''
    server.accept(pair.server)
    pair.client.on('data', (chunk) => {
      replies += chunk
      client.isServed = replies.endsWith('+PONG\r\n') && !/^-/m.test(replies)
      if (client.isServed) pair.client.destroy()
    })
    const words = [...lines, 'PING'].map((line) => line.replace('#', `${clients.length},`).split(' '))
    pair.client.write(Buffer.concat(words.map((each) => respOf(...each))))
    return client
  }
  /** One client arrives in each tick. */
  const run = async (seconds: number, timeoutTicks: number, lines = shapes[shape]): Promise<void> => {
    for (let i = 0; i < seconds * ticksPerSecond; i++) {
      clients.at(-timeoutTicks)?.socket.destroy()
      clients.push(send(lines))
      await tick()
    }
  }
  const drain = async (): Promise<void> => {
    disk.isSlow = disk.isStalled = false
    while (server.view.clients.size > 1) await tick()
  }
  const jobs = async (): Promise<number[]> => {
    await drain()
    return (await ask('GET jobs')).split(/[ ,]/).slice(1, -1).map(Number)
  }
  atEnd(drain)
  const pass = async (ticks: number): Promise<void> => {
    for (let i = 0; i < ticks; i++) await tick()
  }
  const prepare = async (work: () => Promise<unknown> | undefined): Promise<void> => {
    disk.isSlow = false
    await work()
    disk.isSlow = true
  }
  const sendAndClose = async (lines: string[]): Promise<void> => {
    const { socket } = send(lines)
    await pass(2)
    socket.destroy()
    await pass(2)
  }
  return { server, disk, events, clients, ask, send, sendAndClose, prepare, pass, run, drain, jobs }
}

const all = Object.keys(sites).flatMap((site) => Object.keys(shapes).map((shape) => [site, shape] as unknown as Names))

async function recovers(...[site, shape]: Names): Promise<void> {
  const { disk, events, clients, run, jobs } = await start(site, shape)
  disk.isStalled = true
  await run(site === 'a server' ? 7 : 3, ticksPerSecond)
  disk.isStalled = false
  await run(3, ticksPerSecond)
  const ran = await jobs()
  expect(clients[0]?.isServed).toBe(false)
  expect(clients.slice(-2 * ticksPerSecond).filter(({ isServed }) => !isServed).length).toBe(0)
  expect(ran.toSorted((one, other) => one - other)).toEqual([...clients.keys()])
  expect(ran.filter((job, at) => ran.slice(at).some((later) => later < job - ticksPerSecond))).toEqual([])
  expect(events).toEqual([])
}

const short = ['a server,writes', 'a server,reads between writes', 'a leader,a script', 'a follower,a transaction']
for (const names of all) {
  const options = short.includes(names.join()) ? {} : { tags: 'long' }
  test(`${names[0]} serves clients with timeouts soon after a slow sync: ${names[1]}`, options, () =>
    recovers(...names)
  )
}

const needsSyncs = ([site, shape]: Names): boolean => site === 'a follower' || shape === 'scans between writes'

test.each(all.filter((names) => !needsSyncs(names)))(
  'on %s, clients that close at once share syncs and keep their order: %s',
  async (site, shape) => {
    const { server, events, clients, run, jobs } = await start(site, shape)
    await run(2, 1)
    expect(server.view.clients.size).toBeLessThan(16)
    expect(await jobs()).toEqual([...clients.keys()])
    expect(events).toEqual([])
  }
)

test.each<Names>([
  ['a server', 'scans between writes'],
  ['a follower', 'writes']
])('%s gives up the order of a backlog that needs a sync for each connection: %s', async (site, shape) => {
  const { server, events, clients, run, jobs } = await start(site, shape)
  await run(6, 1)
  expect(server.view.clients.size).toBeLessThan(20)
  expect(await jobs()).toHaveLength(clients.length)
  expect(events).toEqual(['closed-backlog'])
})

test.each([
  ['a server', true],
  ['a leader', false],
  ['a follower', false]
] as const)('on %s, a read waits only until it can see the write', async (site, isVisible) => {
  const { disk, send, run, jobs } = await start(site, 'writes')
  disk.isStalled = true
  await run(0.25, 1)
  const reads = [send(['GET count']), send(['GET other'])]
  await run(0.25, 1)
  expect(reads.map(({ isServed }) => isServed)).toEqual([isVisible, true])
  await jobs()
  expect(reads[0]?.isServed).toBe(true)
})

test.each(['a leader', 'a follower'] as const)('on %s, thousands of keys hold only their own reads', async (site) => {
  const { disk, send, sendAndClose, pass, drain } = await start(site, 'writes')
  disk.isStalled = true
  await sendAndClose([`MSET ${Array.from({ length: 6_000 }, (_, i) => `row:${i} 1`).join(' ')}`])
  const reads = [send(['GET row:5999']), send(['GET other'])]
  await pass(ticksPerSecond)
  expect(reads.map(({ isServed }) => isServed)).toEqual([false, true])
  await drain()
  expect(reads[0]?.isServed).toBe(true)
})

test.each(['a leader', 'a follower'] as const)('on %s, blocking pops are no dropped writes', async (site) => {
  const { server, sendAndClose, drain } = await start(site, 'writes')
  await sendAndClose(['BLPOP jobs 0', 'BRPOPLPUSH jobs active 0', 'INCR count', 'BZPOPMIN ranked 0'])
  await drain()
  expect(server.view.statistics.counts.writesDropped).toBe(1)
})

type Started = Awaited<ReturnType<typeof start>>

const becomeShard = ({ server, prepare }: Started) =>
  prepare(() => server.view.store.shard?.change(() => recordAt('owned')))

const indexDatabase1 = ({ ask, prepare }: Started) =>
  prepare(async () => {
    for (const line of ['SELECT 1', 'FT.CREATE names SCHEMA name TAG', 'SELECT 0']) expect(await ask(line)).toBe('+OK')
  })

test.each(['a server', 'a leader'] as const)('on %s, a SET keeps its order if a swap brings an index', async (site) => {
  const started = await start(site, 'writes')
  const { disk, ask, send, sendAndClose, pass, drain } = started
  await indexDatabase1(started)
  disk.isStalled = true
  for (const line of ['INCR count', 'SWAPDB 0 1']) {
    send([line])
    await pass(2)
  }
  await sendAndClose(['SET key old'])
  send(['MSET key new'])
  await pass(2)
  await drain()
  expect(await ask('GET key')).toBe('$3 new')
})

test('a SET that a shard hands back runs before a newer write', async () => {
  const started = await start('a leader', 'writes')
  const { server, ask, send, sendAndClose, pass, drain } = started
  await becomeShard(started)
  let handBack = () => {}
  const put = vi.spyOn(server.view.store, 'putZeroCopy')
  put.mockReturnValueOnce(new Promise((_, reject) => (handBack = () => reject(needsRequests))))
  await sendAndClose(['SET key old'])
  send(['MSET key new'])
  await pass(2)
  handBack()
  await drain()
  expect(put).toHaveBeenCalledOnce()
  expect(await ask('GET key')).toBe('$3 new')
})

const handingBack = [
  ['a shard', 'a leader', becomeShard],
  ['a server with an index', 'a server', indexDatabase1]
] as const

test.each(handingBack)('on %s, SETs of clients that close at once share syncs', async (_, site, setUp) => {
  const started = await start(site, 'writes')
  const { server, clients, ask, run, drain } = started
  await setUp(started)
  await run(2, 1, ['SET last #'])
  expect(server.view.clients.size).toBeLessThan(16)
  await drain()
  expect(await ask('GET last')).toBe(`$3 ${clients.length - 1},`)
})

test.each(handingBack)('%s serves SETs of one key soon after a slow sync', async (_, site, setUp) => {
  const started = await start(site, 'writes')
  const { disk, events, clients, run, drain } = started
  await setUp(started)
  disk.isStalled = true
  await run(3, ticksPerSecond, ['SET last #'])
  disk.isStalled = false
  await run(3, ticksPerSecond, ['SET last #'])
  await drain()
  expect(clients[0]?.isServed).toBe(false)
  expect(clients.slice(-3 * ticksPerSecond).filter(({ isServed }) => !isServed).length).toBe(0)
  expect(events).toEqual([])
})

test('a long write on a leader sees the uncommitted write of a closed connection', async () => {
  const { disk, ask, send, sendAndClose, pass, drain } = await start('a leader', 'writes')
  disk.isStalled = true
  await sendAndClose(['INCR count', 'INCR lock'])
  // The long argument makes it a sliced execution, which takes no lock unless it finds the key.
  send([`EVAL return(redis.call('GET',KEYS[1]))and(redis.call('DEL',KEYS[1])) 1 lock ${'.'.repeat(2 ** 20)}`])
  await pass(ticksPerSecond)
  await drain()
  expect(await ask('MGET count lock')).toBe('*2 $1 1 $-1')
})
