// The messages of one connection reach the subscribers of all members in their order, although some leave from the leader and
// others from the connection's own member.
import { expect, test } from 'vitest'
import { Broker } from '../../../server/core/services/pubsub/broker.ts'
import { delayMsMax, MessageOrder } from '../../../server/core/services/pubsub/message-order.ts'
import { askLines } from '../support/ask.ts'
import { FakeClock } from '../support/served.ts'
import { turns } from '../support/turns.ts'
import { lead, startCluster } from './support/steered-cluster.ts'

const throughLeader: Readonly<Record<string, (text: string) => string[]>> = {
  'a mixed group': (text) => ['SET job 1', `PUBLISH jobs ${text}`],
  'a transaction': (text) => ['MULTI', `PUBLISH jobs ${text}`, 'EXEC'],
  'a watching transaction': (text) => ['WATCH job', 'MULTI', `PUBLISH jobs ${text}`, 'EXEC'],
  'a script': (text) => [`EVAL redis.call("publish","jobs",ARGV[1]) 0 ${text}`]
}

/** A program at member 2 and a subscriber at member 3, which gets the messages of the slow member only after `catchUp`. */
async function start(slow: number) {
  const { group, clock } = await startCluster(() => ({ forwardsWrites: 'auto' }))
  const [program, subscriber] = [await group.connect(2), await group.connect(3)]
  await subscriber('SUBSCRIBE jobs')
  const late: (() => void)[] = []
  group.intercepts = ({ from, to, kind, deliver }) =>
    from === slow && to === 3 && kind === 'published' && late.push(deliver) > 0
  const catchUp = async (): Promise<void> => {
    await turns(10)
    for (const deliver of late.splice(0)) deliver()
  }
  const received = async (count: number): Promise<string> => {
    const texts: string[] = []
    while (texts.length < count) texts.push((await subscriber.next()).split(' ').at(-1) as string)
    return texts.join(' ')
  }
  return { group, clock, send: (...lines: string[]) => askLines(program.peer, ...lines), catchUp, received }
}

test.each(Object.keys(throughLeader).flatMap((form) => [1, 2].map((slow) => [form, slow] as const)))(
  'single messages and those of %s keep their order while the link from member %i is slow',
  async (form, slow) => {
    const { send, catchUp, received } = await start(slow)
    for (const text of ['a', 'c']) {
      await send(...(throughLeader[form]?.(text) ?? []))
      await send(`PUBLISH jobs ${text}2`)
      await send(`PUBLISH jobs ${text}3`)
    }
    await catchUp()
    expect(await received(6)).toBe('a a2 a3 c c2 c3')
  }
)

test('they keep their order across a change of leader', async () => {
  const { group, send, catchUp, received } = await start(1)
  await send('SET job 1', 'PUBLISH jobs a')
  await lead(group, 3)
  await send('SET job 2', 'PUBLISH jobs b')
  await catchUp()
  expect(await received(2)).toBe('a b')
})

test('a connection that keeps its route is not delayed by the slow link of another member', async () => {
  const { group, send, received } = await start(1)
  await send('SET job 1', 'PUBLISH jobs slow')
  await (await group.connect(2))('PUBLISH jobs quick')
  expect(await received(1)).toBe('quick')
})

test('a single message needs no leader, and waits for no member that is cut off', async () => {
  const { group, send, received } = await start(1)
  await send('SET job 1', 'PUBLISH jobs lost')
  group.members.isolate(1)
  expect(await send('PUBLISH jobs done')).toEqual([':0'])
  expect(await received(1)).toBe('done')
})

test('a message that was sent while a member was down delays others there for a second at most', async () => {
  const { group, clock, send, received } = await start(0)
  group.cutMessages.add('2 3')
  await send('PUBLISH jobs lost')
  group.cutMessages.clear()
  await send('SET job 1', 'PUBLISH jobs next')
  await turns(10)
  clock.pass(1)
  expect(await received(1)).toBe('next')
})

function orderOf() {
  const clock = new FakeClock()
  const texts: string[] = []
  const broker = new Broker()
  broker.publish = (_, message) => texts.push(message.toString('latin1', 0, 8).trim())
  const order = new MessageOrder({ broker, isCutOff: () => false, nowMs: clock.monotonicMs, after: clock.after })
  /** A text such as `b2` is the second message of the member `b`. */
  const idOf = (text: string) => ({ member: text.charAt(0), number: Number(text.slice(1)) })
  const arrive = (text: string, follows?: string, bytes = 0): number =>
    order.deliver(Buffer.from('jobs'), Buffer.from(text.padEnd(bytes)), 'channels', {
      ...idOf(text),
      follows: follows === undefined ? undefined : idOf(follows)
    })
  return { clock, arrive, delivered: () => texts.splice(0).join(' ') }
}

test('a later message shows that the awaited one is lost, and does not overtake those that have waited', () => {
  const { arrive, delivered } = orderOf()
  arrive('b1', 'a1')
  arrive('c1', 'b1')
  expect(delivered()).toBe('')
  // a2 has followed c1, and is lost too.
  arrive('a3')
  expect(delivered()).toBe('b1 c1 a3')
})

test('so does a later message that is delayed itself', () => {
  const { arrive, delivered } = orderOf()
  arrive('a2', 'b1')
  arrive('b1', 'a1')
  expect(delivered()).toBe('b1 a2')
})

test('after a wait in vain, no message waits for that member until it is heard again', () => {
  const { clock, arrive, delivered } = orderOf()
  arrive('b1', 'a1')
  clock.pass(delayMsMax / 1_000 - 1)
  arrive('b2', 'a2')
  expect(delivered()).toBe('')
  clock.pass(1)
  arrive('b3', 'a3')
  expect(delivered()).toBe('b1 b2 b3')
  arrive('a3')
  arrive('b4', 'a4')
  expect(delivered()).toBe('a3')
})

test('many delayed messages are delivered over several turns', () => {
  const { clock, arrive, delivered } = orderOf()
  for (let number = 1; number <= 300; number++) arrive(`b${number}`, 'a1')
  arrive('a1')
  expect(delivered()).toMatch(/^a1 b1 .* b256$/)
  clock.pass(1)
  expect(delivered()).toMatch(/^b257 .* b300$/)
})

test('the backlog of one member does not keep the older messages of another one waiting', () => {
  const { clock, arrive, delivered } = orderOf()
  arrive('b1')
  arrive('c1', 'a1')
  clock.pass(1)
  for (let number = 2; number <= 600; number++) arrive(`b${number}`, 'a1')
  arrive('a1')
  expect(delivered()).toMatch(/^b1 a1 c1 b2 /)
})

test('the delayed messages take at most 16 MiB', () => {
  const { arrive, delivered } = orderOf()
  for (let number = 1; number <= 3; number++) arrive(`b${number}`, 'a1', 5 * 2 ** 20)
  expect(delivered()).toBe('')
  arrive('b4', undefined, 5 * 2 ** 20)
  expect(delivered()).toBe('b1 b2 b3 b4')
})
