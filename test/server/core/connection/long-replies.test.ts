// Tests the memory of long replies to many clients at once. The connections are in memory.
import { expect, test } from 'vitest'
import { MemorySocket } from '../../../../server/base/net/memory-socket.ts'
import { sampleInCi } from '../../../support/ci-size.ts'
import { respOf } from '../../support/raw-client.ts'
import { atEnd, databaseStore, FakeClock, served } from '../../support/served.ts'
import { stopTurnClock, turns } from '../../support/turns.ts'

const outputBytesTotalMax = 2 ** 20
const crowd = 40
const page = 'p'.repeat(400_000)
const elements = Array<string>(200).fill('e'.repeat(2_000))
const script = respOf('EVAL', "redis.call('INCR', KEYS[2]) return redis.call('GET', KEYS[1])", '2', 'page', 'count')

async function start() {
  stopTurnClock()
  const clock = new FakeClock()
  const exceeded: string[] = []
  const onLimit = (_: string, setting: string) => exceeded.push(setting)
  const server = await served({ store: await databaseStore(), clock, limits: { outputBytesTotalMax }, onLimit })
  const send = (text: string | Buffer): MemorySocket => {
    const ends = MemorySocket.pair()
    server.accept(ends.server)
    atEnd(() => void ends.client.destroy())
    ends.client.write(text)
    return ends.client
  }
  const read = async (socket: MemorySocket) => Buffer.concat(await socket.end().toArray()).toString()
  const ask = (text: string | Buffer) => read(send(text))
  /** Returns when the unread replies have used up the memory, and the server has had time to make more. */
  const untilFull = async () => {
    while (server.memory.outputBytes < outputBytesTotalMax / 4) await turns(1)
    await turns(100)
  }
  await ask(`${respOf('MSET', 'page', page, 'short', 's'.repeat(2_000))}${respOf('RPUSH', 'list', ...elements)}`)
  await ask(String(respOf('RPUSH', 'long list', ...elements)).repeat(4))
  return { server, clock, exceeded, send, read, ask, untilFull }
}

test.each(
  sampleInCi(
    [
      ['MGET', respOf('MGET', ...Array<string>(200).fill('short')), 0],
      ['GET', respOf('GET', 'page'), 0],
      ['LRANGE', respOf('LRANGE', 'list', '0', '-1'), 0],
      ['LRANGE of 240 KB', respOf('LRANGE', 'list', '0', '119'), 0],
      ['LRANGE in chunks', respOf('LRANGE', 'long list', '0', '-1'), 0],
      ['SORT', respOf('SORT_RO', 'list', 'ALPHA'), 0],
      ['ECHO', respOf('ECHO', page), 0],
      ['EVAL', script, 1],
      ['EXEC', `${respOf('MULTI')}${respOf('INCR', 'count')}${respOf('GET', 'page')}${respOf('EXEC')}`, 1]
    ],
    3
  )
)('a crowd of %s waits for memory, runs once and stays connected', async (_, request, increment) => {
  const { server, exceeded, send, read, ask, untilFull } = await start()
  await ask(respOf('SET', 'count', '100'))
  const { length } = await ask(request)
  const sockets = Array.from({ length: crowd }, () => send(request))
  await untilFull()
  expect(server.memory.outputBytes).toBeLessThan(4 * outputBytesTotalMax)
  expect(await ask(`${respOf('SET', 'k', 'v')}${respOf('GET', 'k')}`)).toBe('+OK\r\n$1\r\nv\r\n')
  expect((await Promise.all(sockets.map(read))).map((reply) => reply.length)).toEqual(Array(crowd).fill(length))
  expect(await ask(respOf('INCRBY', 'count', '0'))).toBe(`:${100 + increment * (crowd + 1)}\r\n`)
  expect(exceeded).toEqual([])
  expect(server.memory).toMatchObject({ outputBytes: 0, hasRoom: true })
})

test('blocked readers of a stream get a long entry one after the other', async () => {
  const { server, exceeded, send, read, ask, untilFull } = await start()
  const sockets = Array.from({ length: crowd }, () => send(respOf('XREAD', 'BLOCK', '0', 'STREAMS', 'stream', '$')))
  while (server.view.waits.waiters.count < crowd) await turns(1)
  await ask(respOf('XADD', 'stream', '*', 'page', page))
  await untilFull()
  expect(server.memory.outputBytes).toBeLessThan(4 * outputBytesTotalMax)
  const replies = await Promise.all(sockets.map(read))
  expect(replies.filter((reply) => reply.includes(page))).toHaveLength(crowd)
  expect(exceeded).toEqual([])
})

test('a blocking pop that waits for memory leaves its element if the client closes', async () => {
  const { send, read, ask, untilFull } = await start()
  await ask(respOf('RPUSH', 'jobs', page))
  const sockets = Array.from({ length: 10 }, () => send(respOf('ECHO', page)))
  await untilFull()
  const popped = ask(respOf('BLPOP', 'jobs', '0'))
  await turns(100)
  await Promise.all(sockets.map(read))
  expect(await popped).toBe('')
  expect(await ask(respOf('LLEN', 'jobs'))).toBe(':1\r\n')
})

test('clients that never read are closed, and the reader behind them is answered', async () => {
  const { clock, exceeded, send, ask, untilFull } = await start()
  const request = respOf('LRANGE', 'list', '0', '-1')
  const { length } = await ask(request)
  for (let i = 0; i < 10; i++) send(request)
  await untilFull()
  let reply: string | undefined
  void ask(request).then((text) => {
    reply = text
  })
  for (let seconds = 0; reply === undefined && seconds < 30; seconds++) {
    clock.pass(1)
    await turns(100)
  }
  await expect.poll(() => reply?.length).toBe(length)
  expect(new Set(exceeded)).toEqual(new Set(['limits.output (maxmemory-clients)']))
})

test.each(
  sampleInCi(
    [
      ['LRANGE', respOf('LRANGE', 'list', '0', '49')],
      ['MGET', respOf('MGET', ...Array<string>(50).fill('short'))],
      ['EVAL', respOf('EVAL', "redis.call('INCR', 'count') return redis.call('LRANGE', 'list', 0, 49)", '0')]
    ],
    3
  )
)('replies of 100 KB to %s do not wait behind unread long ones', async (_, request) => {
  const { send, ask, untilFull } = await start()
  const { length } = await ask(request)
  for (let i = 0; i < 10; i++) send(respOf('ECHO', page))
  await untilFull()
  for (let i = 0; i < 3; i++) {
    let received = 0
    send(String(request).repeat(4)).on('data', (chunk: Buffer) => (received += chunk.length))
    await expect.poll(() => received).toBe(4 * length)
  }
})
