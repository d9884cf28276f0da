// Tests the memory of long requests that have arrived and wait for their replies. The connections are in memory.
import { expect, test, vi } from 'vitest'
import { MemorySocket } from '../../../../server/base/net/memory-socket.ts'
import { defaultLimits } from '../../../../server/core/connection/limits.ts'
import { type Holder, Memory } from '../../../../server/core/connection/memory.ts'
import { MemoryStore } from '../../support/memory-store.ts'
import { respOf } from '../../support/raw-client.ts'
import { atEnd, FakeClock, served } from '../../support/served.ts'
import { stopTurnClock, turns } from '../../support/turns.ts'

const MiB = 2 ** 20
const page = 'p'.repeat(800_000)
const set = String(respOf('SET', 'k', page))
const ok = '+OK\r\n'

async function start() {
  stopTurnClock()
  const clock = new FakeClock()
  const store = new MemoryStore()
  const exceeded: string[] = []
  const limits = { inputBytesTotalMax: 2 * MiB }
  const server = await served({ store, clock, limits, onLimit: (_, setting) => exceeded.push(setting) })
  const send = (text: string | Buffer): MemorySocket => {
    const ends = MemorySocket.pair()
    server.accept(ends.server)
    atEnd(() => void ends.client.destroy())
    ends.client.write(text)
    return ends.client
  }
  const ask = async (text: string | Buffer) => Buffer.concat(await send(text).end().toArray()).toString()
  const pass = async (seconds: number) => {
    for (let i = 0; i < seconds; i++) {
      await turns(20)
      clock.pass(1)
    }
  }
  const hold = () => {
    const release = store.hold()
    atEnd(release)
    return release
  }
  return { server, store, exceeded, send, ask, pass, hold, counts: server.view.statistics.counts }
}

test.each([
  ['requests', set, ok],
  ['pipelines', set + set, ok + ok],
  ['lines', `PUT k ${page}\n`, '+OK\n'],
  ['transactions', `${respOf('MULTI')}${set}${respOf('EXEC')}`, `${ok}+QUEUED\r\n*1\r\n${ok}`]
])('long %s are not read without bound while the store stalls, and all are answered', async (_, request, reply) => {
  const { server, exceeded, ask, pass, hold, counts } = await start()
  const release = hold()
  const replies = Promise.all(Array.from({ length: 30 }, () => ask(request)))
  await pass(120)
  expect(counts.bytesReceived).toBeLessThan(8 * MiB)
  expect(await ask(respOf('PING'))).toBe('+PONG\r\n')
  release()
  expect(await replies).toEqual(Array(30).fill(reply))
  expect(exceeded).toEqual([])
  expect(server.memory).toMatchObject({ inputBytes: 0, runningBytes: 0 })
})

test('the requests of clients that come one by one and close count until they have run', async () => {
  const { server, send, ask, pass, hold, counts } = await start()
  const release = hold()
  for (let i = 0; i < 30; i++) {
    const socket = send(set)
    await pass(2)
    socket.destroy()
  }
  expect(counts.bytesReceived).toBeLessThan(8 * MiB)
  release()
  expect(await ask(set)).toBe(ok)
  await expect.poll(() => server.memory).toMatchObject({ inputBytes: 0, runningBytes: 0 })
})

test('CLIENT UNPAUSE is read while paused writes use up the memory', async () => {
  const { ask, send, pass, counts } = await start()
  await ask(respOf('CLIENT', 'PAUSE', '1000000', 'WRITE'))
  const sockets = Array.from({ length: 30 }, () => send(set))
  await pass(120)
  expect(counts.bytesReceived).toBeLessThan(8 * MiB)
  expect(await ask(respOf('CLIENT', 'UNPAUSE'))).toBe(ok)
  expect((await Promise.all(sockets.map((socket) => socket.end().toArray()))).join('')).toBe(ok.repeat(30))
})

test.each([
  ['a blocking command', respOf('BLPOP', 'list', '0')],
  ['a wait for a sync', respOf('WAITAOF', '1', '0', '0')],
  ['an unread reply', `${respOf('GET', 'k')}${respOf('PING')}`]
])('%s behind a request above the limit does not hold up other clients', async (_, following) => {
  const { server, store, exceeded, send, ask, pass } = await start()
  const decide = store.decide.bind(store)
  const synced = new Promise<void>((resolve) => atEnd(resolve))
  vi.spyOn(store, 'decide').mockImplementation((decision, options?: { sync?: boolean }) =>
    options?.sync === true ? synced : decide(decision)
  )
  const long = String(respOf('SET', 'k', page.repeat(4)))
  send(long + following)
  while (store.batches.length === 0) await turns(1)
  await pass(1)
  expect(server.memory).toMatchObject({ runningBytes: 0 })
  expect(await ask(long)).toBe(ok)
  expect(exceeded).toEqual([])
})

test('the connection that may exceed the total also runs ahead, because it cannot complete its request otherwise', () => {
  const holder = (): Holder => ({ inputBytes: 0, runningBytes: 0, outputBytes: 0, regulate() {} }) as Holder
  const [running, chosen, waiting] = [holder(), holder(), holder()]
  const memory = new Memory({ ...defaultLimits, inputBytesTotalMax: 1 << 20 }, () => [running, chosen, waiting])
  memory.beginRunning(running, 1 << 20)
  for (const one of [chosen, waiting]) memory.input(one, 100_000)
  expect([chosen, waiting].map((one) => memory.mayReceive(one, true))).toEqual([true, false])
  expect([chosen, waiting].map((one) => memory.mayRunAhead(one, true))).toEqual([true, false])
})
