import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it, vi } from 'vitest'
import type { DatabaseStore } from '../../../../server/core/store/stand-alone.ts'
import { SharedWrites } from '../../../../server/core/threads/shared-writes.ts'
import { needsReactor, skipUnless } from '../../../support/skip.ts'
import type { Ask } from '../../support/ask.ts'
import { FakeClock } from '../../support/served.ts'
import { useCheapHashes } from '../../support/users.ts'
import { askThread, chunkOf, threaded } from './support/threaded.ts'

useCheapHashes()

/** Counts the shared writes that reach the store. With `gate`, they wait for it before they enter the queue. */
function sharedIn(store: DatabaseStore, gate?: Promise<unknown>): { readonly counts: number[] } {
  const decide = store.decide.bind(store)
  const counts: number[] = []
  vi.spyOn(store, 'decide').mockImplementation(async (decision, options) => {
    if (decision instanceof SharedWrites) {
      counts.push(decision.count)
      await gate
    }
    return decide(decision, options)
  })
  return { counts }
}

/**
 * Lets the main thread find a request of each client in one round. The server has one thread, which has passed them all on
 * when it answers a later read of `idle`.
 */
function together(idle: Ask, requests: readonly (readonly [Ask, string])[]): Promise<string[]> {
  for (const [{ peer }, line] of requests) peer.send(chunkOf(line))
  askThread(idle, 'GET none')
  askThread(idle, 'GET none')
  return Promise.all(requests.map(([client]) => client.next()))
}

describe.runIf(skipUnless(...needsReactor))('shared writes', () => {
  it('run as one job, in which each has its own reply and is counted once', async () => {
    const { store, admin, connect } = await threaded()
    const [a, b, c, d] = [await connect(), await connect(), await connect(), await connect()]
    await admin('SET text x')
    await admin('CONFIG RESETSTAT')
    const shared = sharedIn(store)
    const replies = await together(admin, [
      [a, 'INCR n'],
      [b, 'INCR text'],
      [c, 'HSET h f 1 g 2'],
      [d, 'SET s 1']
    ])
    expect(replies).toEqual([':1', '-ERR value is not an integer or out of range', ':2', '+OK'])
    expect(shared.counts).toEqual([4])
    expect(askThread(a, 'MGET n s', 'HLEN h')).toEqual(['*2 $1 1 $1 1', ':2'])
    expect(await admin('INFO commandstats')).toMatch(/cmdstat_incr:calls=2,\S*failed_calls=1/)
  })

  it.each([false, true])('divide the time of their job among them; with backpressure: %s', async (hasBackpressure) => {
    const { server, store, admin, connect } = await threaded()
    const lines = ['DEL n', ...Array.from({ length: 7 }, () => 'INCR n')]
    const requests = await Promise.all(lines.map(async (line) => [await connect(), line] as const))
    const gate = Promise.withResolvers<void>()
    const shared = sharedIn(store, gate.promise)
    const beganMs = performance.now()
    const replies = together(admin, requests)
    await expect.poll(() => shared.counts).toEqual([8])
    await sleep(100)
    if (hasBackpressure) vi.spyOn(server.view.activity, 'backpressure').mockResolvedValueOnce(undefined)
    gate.resolve()
    await replies
    const passedMicros = 1_000 * (performance.now() - beganMs)
    const info = await admin('INFO commandstats')
    const microsOf = (name: string) => Number(new RegExp(`cmdstat_${name}:calls=\\d+,usec=(\\d+)`).exec(info)?.[1])
    expect(microsOf('del')).toBeGreaterThan(10_000)
    expect(microsOf('del')).toBeLessThanOrEqual(passedMicros / 8)
    expect(microsOf('incr')).toBeGreaterThan(70_000)
    expect(microsOf('incr') + microsOf('del')).toBeLessThanOrEqual(passedMicros)
  })

  it('hand back only the one whose reply is long', async () => {
    const { store, admin, connect } = await threaded()
    const [a, b, c] = [await connect(), await connect(), await connect()]
    const long = 'x'.repeat(2 ** 20)
    await admin('SET long', long)
    const shared = sharedIn(store)
    const replies = await together(admin, [
      [a, 'INCR m'],
      [b, 'GETDEL long'],
      [c, 'INCR n']
    ])
    expect(replies).toEqual([':1', `$${long.length} ${long}`, ':1'])
    expect(shared.counts).toEqual([3])
    expect(await admin('MGET m long n')).toBe('*3 $1 1 $-1 $1 1')
  })

  it('wake blocked clients, break a WATCH, and are notified and logged with their client', async () => {
    const { store, admin, connect } = await threaded()
    const [writer, blocked] = [await connect('CLIENT SETNAME writer'), await connect()]
    const [watcher, subscriber] = [await connect('WATCH w'), await connect()]
    await subscriber('SUBSCRIBE __keyspace@0__:w')
    const popped = blocked('BLPOP l 0')
    await expect.poll(() => admin('INFO clients')).toContain('blocked_clients:1')
    await admin('CONFIG SET notify-keyspace-events K$ slowlog-log-slower-than 0')
    const shared = sharedIn(store)
    expect([await writer('RPUSH l x'), await popped]).toEqual([':1', '*2 $1 l $1 x'])
    await writer('SET w 1')
    expect(shared.counts).toEqual([1, 1])
    expect(await admin('SLOWLOG GET 1')).toContain(
      `SET $1 w $1 1 $${`127.0.0.1:${writer.peer.socket.localPort}`.length} 127.0.0.1:${writer.peer.socket.localPort} $6 writer`
    )
    expect(await subscriber.next()).toMatch(/ set$/)
    await watcher('MULTI')
    expect(await watcher('EXEC')).toBe('*-1')
  })

  it('obey CLIENT PAUSE WRITE and the quota', async () => {
    const { server, admin, connect } = await threaded()
    const writer = await connect()
    await admin('CLIENT PAUSE 600000 WRITE')
    const reply = writer('INCR n')
    await expect.poll(() => server.view.activity.pause.waitingCount).toBe(1)
    await admin('CLIENT UNPAUSE')
    expect(await reply).toBe(':1')
    await admin('CONFIG SET maxmemory 1')
    expect([await writer('INCR n'), await writer('DEL n')]).toEqual([expect.stringMatching(/^-OOM/), ':1'])
  })

  it('wait for eviction only if they add data', async () => {
    const { server, admin, connect } = await threaded()
    const [adder, remover] = [await connect(), await connect('SET old 1')]
    const room = Promise.withResolvers<void>()
    vi.spyOn(server.view.activity, 'backpressure').mockReturnValue(room.promise)
    adder.peer.send(chunkOf('INCR n'))
    expect(await together(admin, [[remover, 'DEL old']])).toEqual([':1'])
    expect(await admin('INFO commandstats')).not.toContain('cmdstat_incr')
    room.resolve()
    expect(await adder.next()).toBe(':1')
  })

  describe('that have to wait', () => {
    async function waiting(clock?: FakeClock) {
      const all = await threaded(clock && { clock })
      await all.admin('ACL SETUSER root on >root allkeys allchannels +@all')
      await all.admin('AUTH root root')
      await all.admin('ACL SETUSER app on >app allkeys +@all')
      const writer = await all.connect('AUTH app app')
      const gate = Promise.withResolvers<void>()
      const shared = sharedIn(all.store, gate.promise)
      writer.peer.send(chunkOf('INCR n'))
      await expect.poll(() => shared.counts).toEqual([1])
      return { ...all, writer, open: gate.resolve }
    }

    it('are not overtaken by later input, and run once', async () => {
      const { writer, open } = await waiting()
      writer.peer.send(chunkOf('GET n'))
      expect([await writer.next(), await writer.next()]).toEqual([':1', '$1 1'])
      open()
      expect(await writer('INCR n')).toBe(':2')
    })

    it('do not use a right that was taken away meanwhile', async () => {
      const { admin, writer, open } = await waiting()
      await admin('ACL SETUSER app resetkeys ~other')
      open()
      expect(await writer.next()).toMatch(/^-NOPERM/)
    })

    it('keep their connection from being closed as idle', async () => {
      const clock = new FakeClock()
      const { admin, writer, open } = await waiting(clock)
      await admin('CONFIG SET timeout 2')
      clock.pass(5)
      open()
      expect(await writer.next()).toBe(':1')
    })

    it('are answered when the server stops', async () => {
      const { server, writer, open } = await waiting()
      const stopped = server.stop()
      open()
      expect(await writer.next()).toBe(':1')
      writer.peer.close()
      await stopped
    })
  })
})
