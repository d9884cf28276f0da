// Clients that close their connections to the former leader when they hear of a handover, and repeat the unanswered
// calls. Member 1 hands over to member 3, and member 2 is the Sentinel.
import { describe, expect, test } from 'vitest'
import { seedOf } from '../../../support/campaign.ts'
import { askLines, peerAt } from '../../support/ask.ts'
import { type RawClient, requestOf, respOf } from '../../support/raw-client.ts'
import { turns } from '../../support/turns.ts'
import { ServedMembers, TickClock } from '../support/served-members.ts'
import { lead } from '../support/steered-cluster.ts'

const bytesOf = (...lines: string[]): Buffer => Buffer.concat(lines.map((line) => respOf(...line.split(' '))))

async function start({ isSubscribed = true } = {}) {
  const clock = new TickClock()
  const group = await ServedMembers.start(seedOf('sentinel notices'), { hasManualTicks: true }, { clock })
  const settle = async (): Promise<void> => {
    await turns(20)
    await group.members.quiet()
  }
  const pass = async (ms: number): Promise<void> => {
    await settle()
    for (let passed = 0; passed < ms; passed += 25) {
      clock.tick()
      await turns(10)
    }
    await settle()
  }
  /** `has` tells whether anything has arrived since the greeting. */
  const connect = async (id: number, greeting = 'PING') => {
    const client = await peerAt(group.server(id).address)
    await askLines(client, greeting)
    const { bytesRead } = client.socket
    return Object.assign(client, { has: () => client.socket.bytesRead > bytesRead })
  }
  const handOver = async (from = 1, to = 3): Promise<void> => {
    await group.view(from).transferLeadership(String(to))
    await settle()
  }
  /** Keeps the replies to forwarded writes back, until the returned function is called. */
  const delayReplies = (): (() => void) => {
    const kept: (() => void)[] = []
    group.intercepts = ({ kind, deliver }) => kind === 'forwarded' && kept.push(deliver) > 0
    return () => {
      group.intercepts = () => false
      for (const deliver of kept) deliver()
    }
  }
  const count = async (): Promise<string> => (await group.connect(2))('GET n')
  const [writer, events] = [await connect(1), await connect(2, isSubscribed ? 'SUBSCRIBE +switch-master' : 'PING')]
  return { group, pass, connect, handOver, delayReplies, count, writer, events }
}

describe('a write that waits at the former leader', () => {
  const end = (client: RawClient): void => client.end()
  test.each([
    ['INCR', ['INCR n'], end],
    ['SET, with a reset', ['SET n 1'], (client: RawClient) => void client.socket.resetAndDestroy()],
    ['a transaction', ['MULTI', 'INCR n', 'EXEC'], end],
    ['a script behind a read', ['GET n', 'EVAL return(redis.call("incr",KEYS[1])) 1 n', 'INCR n'], end]
  ])('does not run if its client closes the connection for the event: %s', async (_, lines, close) => {
    const { pass, handOver, count, writer, events } = await start()
    await handOver()
    writer.send(bytesOf(...lines))
    await pass(50)
    expect(events.has()).toBe(true)
    // The connection has to be read on behind further input.
    writer.send(bytesOf('INCR n'))
    await pass(450)
    close(writer)
    await pass(1_000)
    expect(await count()).toBe('$-1')
  })

  test('does not run behind a script that only reads', async () => {
    const { pass, handOver, count, writer } = await start()
    await handOver()
    writer.send(Buffer.concat([respOf('EVAL', '#!lua flags=no-writes\nreturn 1', '0'), bytesOf('INCR n')]))
    await pass(100)
    writer.end()
    await pass(1_000)
    expect(await count()).toBe('$-1')
  })

  test('does not run when that member stops before its client has had the time to act', async () => {
    const { group, pass, connect, handOver, count, writer } = await start({ isSubscribed: false })
    const asking = await connect(2)
    await handOver()
    const stopped = group
      .server(1)
      .drain()
      .then(() => group.server(1).stop(60_000))
    await pass(900)
    asking.send(bytesOf('SENTINEL GET-MASTER-ADDR-BY-NAME varve'))
    await pass(50)
    writer.send(bytesOf('INCR n'))
    await pass(200)
    writer.end()
    await pass(400)
    await stopped
    expect(await count()).toBe('$-1')
  })

  test('runs if its client stays, and reads do not wait', async () => {
    const { pass, handOver, writer } = await start()
    await handOver()
    expect(await askLines(writer, 'GET n')).toEqual(['$-1'])
    const replies = askLines(writer, 'INCR n', 'GET n')
    await pass(550)
    expect(await replies).toEqual([':1', '$1 1'])
  })

  test('runs if its client has closed the connection before the event', async () => {
    const { pass, handOver, writer } = await start()
    await handOver()
    writer.send(bytesOf('INCR n', 'GET n', 'INCR n'))
    writer.end()
    await pass(50)
    expect(await writer.rest()).toBe(':1\r\n$1\r\n1\r\n:2\r\n')
  })

  test('runs when that member stops, before SENTINEL MASTER is answered', async () => {
    const { group, pass, connect, handOver, delayReplies, writer } = await start()
    await handOver()
    writer.send(bytesOf('INCR n'))
    const [asking, deliver] = [await connect(2), delayReplies()]
    asking.send(bytesOf('SENTINEL MASTER varve'))
    await pass(100)
    void group.server(1).stop(60_000)
    await pass(200)
    const hasReply = asking.has()
    deliver()
    expect([hasReply, await writer.rest()]).toEqual([false, ':1\r\n'])
    await pass(100)
    expect(asking.has()).toBe(true)
  })
})

test('no write waits without a Sentinel client', async () => {
  const { handOver, writer } = await start({ isSubscribed: false })
  await handOver()
  writer.send(bytesOf('INCR n', 'INCR n'))
  writer.end()
  expect(await writer.rest()).toBe(':1\r\n:2\r\n')
})

test('no write waits on a member that has not led, or on a connection that is opened after the event', async () => {
  const { pass, connect, handOver } = await start()
  const ofFollower = await connect(2)
  await handOver()
  await pass(50)
  expect(await askLines(ofFollower, 'INCR n')).toEqual([':1'])
  expect(await askLines(await connect(1), 'INCR n')).toEqual([':2'])
})

test('the address of the leader is told after the whole pipeline in progress, and the next write waits', async () => {
  const { group, pass, handOver, delayReplies, count, writer, events: asking } = await start({ isSubscribed: false })
  await handOver()
  const deliver = delayReplies()
  const pipeline = bytesOf('INCR n', 'GET n', 'INCR n', 'INCR n')
  writer.send(pipeline.subarray(0, -3))
  await pass(0)
  const address = askLines(asking, 'SENTINEL GET-MASTER-ADDR-BY-NAME varve')
  await pass(100)
  deliver()
  await pass(75)
  writer.send(pipeline.subarray(-3))
  expect([await writer.ask([], 4), asking.has()]).toEqual([[':1\r\n', '$1\r\n1\r\n', ':2\r\n', ':3\r\n'], false])
  writer.send(bytesOf('INCR n'))
  await pass(50)
  expect(String(await address)).toContain(String(group.port(3)))
  writer.end()
  await pass(1_000)
  expect(await count()).toBe('$1 3')
})

test('the event follows the reply to a write that was held during the transfer', async () => {
  const { group, pass, delayReplies, writer, events } = await start()
  const deliver = delayReplies()
  const transfer = group.view(1).transferLeadership('3')
  writer.send(bytesOf('INCR n'))
  await transfer
  await pass(400)
  expect([writer.has(), events.has()]).toEqual([false, false])
  deliver()
  await pass(25)
  expect([writer.has(), events.has()]).toEqual([true, false])
  await pass(25)
  expect(events.has()).toBe(true)
})

test('SENTINEL MASTER is answered after all writes that wait, and holds no further one', async () => {
  const { pass, connect, handOver, delayReplies, writer } = await start()
  await handOver()
  writer.send(bytesOf('INCR n'))
  await pass(100)
  writer.send(bytesOf('INCR n'))
  const asking = await connect(2)
  asking.send(bytesOf('SENTINEL MASTER varve'))
  const deliverFirst = delayReplies()
  await pass(700)
  deliverFirst()
  const deliverSecond = delayReplies()
  await pass(150)
  expect([await writer.ask([], 1), asking.has()]).toEqual([[':1\r\n'], false])
  deliverSecond()
  expect([await writer.ask([], 1), asking.has()]).toEqual([[':2\r\n'], false])
  await pass(75)
  expect([asking.has(), await askLines(writer, 'INCR n')]).toEqual([true, [':3']])
})

test.each(['MASTER', 'GET-MASTER-ADDR-BY-NAME'])(
  'SENTINEL %s leaves a client the time to read the reply with which its connection has ended',
  async (word) => {
    const { group, pass, handOver, writer, events: asking } = await start({ isSubscribed: false })
    await handOver()
    void group.server(1).drain()
    writer.socket.allowHalfOpen = true
    expect(await askLines(writer, 'INCR n')).toEqual([':1'])
    asking.send(bytesOf(`SENTINEL ${word} varve`))
    await pass(25)
    expect(asking.has()).toBe(false)
    await pass(25)
    expect(asking.has()).toBe(true)
    writer.end()
  }
)

test('a member that is asked near the end of a hold waits for a new one, which the held write precedes', async () => {
  const { pass, connect, handOver, count, writer } = await start()
  await handOver()
  writer.send(bytesOf('INCR n'))
  await pass(500)
  const asking = await connect(3)
  asking.send(bytesOf('SENTINEL GET-MASTER-ADDR-BY-NAME varve'))
  await pass(50)
  expect([await writer.ask([], 1), asking.has()]).toEqual([[':1\r\n'], false])
  writer.send(bytesOf('INCR n'))
  await pass(50)
  expect(asking.has()).toBe(true)
  writer.end()
  await pass(1_000)
  expect(await count()).toBe('$1 1')
})

test('of two quick handovers only the last is published, and the first leader still holds its writes', async () => {
  const { group, pass, handOver, count, writer, events } = await start()
  await handOver()
  await handOver(3, 2)
  writer.send(bytesOf('INCR n'))
  await pass(50)
  const [event, next] = await events.ask([requestOf('PING')], 2)
  expect([event, next]).toEqual([
    expect.stringContaining(`127.0.0.1 ${group.port(2)}\r\n`),
    expect.stringContaining('pong')
  ])
  writer.end()
  await pass(1_000)
  expect(await count()).toBe('$-1')
})

test('the event waits for a second if the former leader does not answer', async () => {
  const { group, pass, handOver, events } = await start()
  group.cutMessages.add('1 2')
  await handOver()
  await pass(975)
  expect(events.has()).toBe(false)
  await pass(25)
  expect(events.has()).toBe(true)
})

test('a member stops without a fault while its event waits', async () => {
  const { group, pass, handOver, events } = await start()
  group.cutMessages.add('1 2')
  await handOver()
  await group.server(2).stop()
  // A rejection that nothing handles would fail the run.
  await pass(0)
  expect(await events.rest()).toBe('')
})

test('the event does not wait if the former leader is lost', async () => {
  const { group, pass, events } = await start()
  await group.kill(1)
  await lead(group, 3)
  await pass(0)
  expect(events.has()).toBe(true)
})
