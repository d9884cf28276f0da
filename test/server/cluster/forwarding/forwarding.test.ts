// Tests writes that a follower forwards to the leader: the replies, the user's access, and that no write runs twice.
import { describe, expect, test, vi } from 'vitest'
import { QueueShare } from '../../../../server/cluster/transport/queue-share.ts'
import type { Users } from '../../../../server/core/auth/users.ts'
import { seedOf } from '../../../support/campaign.ts'
import { expectReply } from '../../support/ask.ts'
import { randomOf } from '../../support/random.ts'
import { type RawClient, respOf } from '../../support/raw-client.ts'
import type { FakeClock } from '../../support/served.ts'
import { turns } from '../../support/turns.ts'
import { useCheapHashes, usersWith } from '../../support/users.ts'
import { ids, type OptionsOf, type ServedMembers } from '../support/served-members.ts'
import { lead, startCluster } from '../support/steered-cluster.ts'

useCheapHashes()

const seed = seedOf('forwarding')

const start = (optionsOf?: OptionsOf) =>
  startCluster(async (id, store) => ({ forwardsWrites: true, ...(await optionsOf?.(id, store)) }))

/** Advances the clock second by second, with some turns of the event loop for each. */
async function pass(clock: FakeClock, seconds: number): Promise<void> {
  for (let i = 0; i < seconds; i++) {
    clock.pass(1)
    await turns(50)
  }
}

const cut = (group: ServedMembers, from: number, to: number) => void group.cutMessages.add(`${from} ${to}`)

describe('a write on a follower', () => {
  test('runs in the order of its connection and is visible on all members', async () => {
    const { group, leader, follower, other, connect } = await start()
    const client = await connect(follower)
    const lines = [
      'SET a 1',
      'INCR a',
      'GET a',
      'APPEND a x',
      'INCR a',
      'SETNX a 5',
      'GETDEL a',
      'MSET b 1 c 2',
      'DEL b c d'
    ]
    client.send(Buffer.concat(lines.map((line) => respOf(...line.split(' ')))))
    const replies =
      '+OK\r\n:2\r\n$1\r\n2\r\n:2\r\n-ERR value is not an integer or out of range\r\n:0\r\n$2\r\n2x\r\n+OK\r\n:2\r\n'
    expect((await client.bytes(replies.length)).toString()).toBe(replies)
    await expectReply(client, 'INCRBYFLOAT f 1.5', '$3\r\n1.5\r\n')
    await expectReply(client, 'SET g 1 NX GET', '$-1\r\n')
    const value = Buffer.alloc(300_000, 'v')
    client.send(respOf('SET', 'long', value))
    expect((await client.bytes(5)).toString()).toBe('+OK\r\n')
    const line = await connect(other)
    const said = '+OK\n+OK\n-NOT_FOUND\n1.5\n'
    expect(await line.exchange('PUT p 1\nDELETE p\nGET p\nGET f\n', said)).toBe(said)
    for (const id of [leader, follower, other]) {
      const [found] = await group.members.store(id).getMany([Buffer.from('long')])
      expect(found && value.equals(found)).toBe(true)
    }
    await expectReply(client, 'SET b 1 XX EX', '-ERR syntax error\r\n')
  })

  test('may have very many arguments', async () => {
    const { group, follower } = await start()
    const ask = await group.connect(follower)
    const elements = Array.from({ length: 20_000 }, (_, i) => i).join(' ')
    for (const line of ['MULTI', 'SELECT 1', `RPUSH list ${elements}`, 'LINDEX list -1']) await ask(line)
    expect(await ask('EXEC')).toBe('*3 +OK :20000 $5 19999')
    expect(await ask(`RPUSH list ${elements}`)).toBe(':40000')
  })

  test('waits for an answer that a long message delays', async () => {
    const { clock, group, leader, follower } = await start()
    const ask = await group.connect(follower)
    const delayed: (() => void)[] = []
    group.intercepts = ({ kind, deliver }) => kind === 'forwarded' && delayed.push(deliver) > 0
    group.transfers.add(`${follower} ${leader}`)
    const reply = ask('INCR n')
    while (delayed.length === 0) await turns(1)
    await pass(clock, 8)
    for (const deliver of delayed) deliver()
    expect(await reply).toBe(':1')
  })

  test('has room in the queues between members although the limits for clients are low', async () => {
    const limits = { inputBytesTotalMax: 1_000, outputBytesTotalMax: 1_000 }
    const { group, leader, follower } = await start(() => ({ limits }))
    const dropped: Uint8Array[] = []
    for (const id of [leader, follower]) {
      const { peerMessages } = group.view(id)
      const [{ send }, share] = [peerMessages, new QueueShare()]
      // Messages count for ever, as if they all waited behind a long record.
      peerMessages.send = (to, message, bytesMax) => {
        const fits = bytesMax === undefined || share.add({ end: 1, bytes: message.length }, 0, bytesMax)
        if (!fits) dropped.push(message)
        return send(to, message)
      }
    }
    const ask = await group.connect(follower)
    for (let i = 1; i <= 20; i++) expect(await ask('RPUSH list a')).toBe(`:${i}`)
    expect(await ask('BLPOP list 0')).toBe('*2 $4 list $1 a')
    expect(dropped).toHaveLength(0)
  })

  test('is refused if forwarding is off', async () => {
    const { follower, connect } = await start(() => ({ forwardsWrites: false }))
    const client = await connect(follower)
    client.send(respOf('SET', 'a', '1'))
    expect((await client.bytes(9)).toString()).toBe('-READONLY')
  })

  test.each([
    ['PING', /^-READONLY/],
    ['ASKING', /^-MOVED 15495 /],
    ['CLIENT CAPA REDIRECT', /^-REDIRECT/]
  ])('is refused if it is MIGRATE, after %s', async (first, refusal) => {
    const { clock, group, leader, follower } = await start()
    await pass(clock, 3)
    const [client, atLeader] = [await group.connect(follower), await group.connect(leader)]
    await client(first)
    const migrate = `MIGRATE 127.0.0.1 ${group.server(leader).address.port} a 1 1000`
    expect(await client(migrate)).toMatch(refusal)
    expect(await client('SET b 1')).toBe('+OK')
    expect(await atLeader(migrate)).toBe('+NOKEY')
  })

  test('can be a transaction, whose connection commands run on the follower', async () => {
    const { follower, connect } = await start()
    const client = await connect(follower)
    await expectReply(client, 'SET a 1', '+OK\r\n')
    await expectReply(client, 'WATCH a', '+OK\r\n')
    for (const line of ['MULTI', 'INCR a', 'CLIENT GETNAME', 'GET a'])
      await expectReply(client, line, line === 'MULTI' ? '+OK\r\n' : '+QUEUED\r\n')
    await expectReply(client, 'EXEC', '*3\r\n:2\r\n$-1\r\n$1\r\n2\r\n')
    await expectReply(client, 'CLIENT SETNAME me', '+OK\r\n')
    await expectReply(client, 'MULTI', '+OK\r\n')
    await expectReply(client, 'CLIENT GETNAME', '+QUEUED\r\n')
    await expectReply(client, 'INCR a', '+QUEUED\r\n')
    await expectReply(client, 'EXEC', '*2\r\n$2\r\nme\r\n:3\r\n')
  })

  test('does nothing as a transaction if a watched key was written on the leader', async () => {
    const { leader, follower, connect } = await start()
    const [client, rival] = [await connect(follower), await connect(leader)]
    await expectReply(client, 'WATCH a none', '+OK\r\n')
    await expectReply(rival, 'SET a 7', '+OK\r\n')
    await expectReply(client, 'MULTI', '+OK\r\n')
    await expectReply(client, 'SET a 8', '+QUEUED\r\n')
    await expectReply(client, 'EXEC', '*-1\r\n')
    await expectReply(client, 'GET a', '$1\r\n7\r\n')
  })

  test('does nothing as a transaction if one of its commands was refused', async () => {
    const { follower, connect } = await start()
    const client = await connect(follower)
    await expectReply(client, 'WATCH none', '+OK\r\n')
    await expectReply(client, 'MULTI', '+OK\r\n')
    await expectReply(client, 'SET a 9', '+QUEUED\r\n')
    await expectReply(client, 'NOSUCH', "-ERR unknown command 'NOSUCH', with args beginning with: \r\n")
    await expectReply(client, 'EXEC', '-EXECABORT Transaction discarded because of previous errors.\r\n')
    await expectReply(client, 'GET a', '$-1\r\n')
  })

  test('has the access that the user has on the leader, also after each change', async () => {
    // Each server has its own users here, so the leader can know other grants than the followers.
    const all: Users[] = []
    const { leader, follower, connect } = await start(async () => {
      const users = await usersWith('ann', '+@all ~*')
      all.push(users)
      return { users }
    })
    const client = await connect(follower)
    await expectReply(client, 'SET a 1', '-NOAUTH Authentication required.\r\n')
    await expectReply(client, 'AUTH ann ann', '+OK\r\n')
    await expectReply(client, 'SET a 1', '+OK\r\n')
    const there = all[leader - 1] as Users
    const noKey = '-NOPERM this user has no permissions to access one of the keys used as arguments\r\n'
    await there.change(
      'ann',
      ['resetkeys', '~b*'].map((rule) => Buffer.from(rule))
    )
    await expectReply(client, 'SET a 2', noKey)
    await expectReply(client, 'SET b 2', '+OK\r\n')
    await expectReply(client, 'MULTI', '+OK\r\n')
    await expectReply(client, 'SET a 3', '+QUEUED\r\n')
    await expectReply(client, 'EXEC', '-EXECABORT Transaction discarded because of previous errors.\r\n')
    await there.change('ann', [Buffer.from('-@write')])
    await expectReply(client, 'SET b 3', "-NOPERM this user has no permissions to run the 'set' command\r\n")
    await there.remove('ann')
    await expectReply(client, 'SET b 3', '-NOAUTH Authentication required.\r\n')
    await expectReply(client, 'MGET a b', '*2\r\n$1\r\n1\r\n$1\r\n2\r\n')
  })
})

describe('if the leader does not answer', () => {
  test('a sent request has an unknown outcome, gets no RESP reply and runs at most once', async () => {
    const { clock, group, leader, follower, connect } = await start()
    const [resp, line] = [await connect(follower), await connect(follower)]
    // The leader's answers are lost.
    cut(group, leader, follower)
    resp.send(Buffer.concat([respOf('INCR', 'n'), respOf('PING')]))
    line.send('PUT k v\nPING\n')
    await turns(100)
    expect([resp.socket.bytesRead, line.socket.bytesRead]).toEqual([0, 0])
    await pass(clock, 6)
    expect(await resp.rest()).toBe('')
    const said = '-TIMEOUT outcome unknown\n+PONG\n'
    expect((await line.bytes(said.length)).toString()).toBe(said)
    await expectReply(await connect(leader), 'GET n', '$1\r\n1\r\n')
  })

  test('because it lost the leadership, the connection closes after a second', async () => {
    const { clock, group, leader, follower, other, connect } = await start()
    const client = await connect(follower)
    cut(group, leader, follower)
    client.send(respOf('INCR', 'n'))
    await turns(100)
    await lead(group, other)
    await turns(100)
    await pass(clock, 1)
    expect(await client.rest()).toBe('')
    await expectReply(await connect(other), 'GET n', '$1\r\n1\r\n')
    // A later connection is forwarded to the new leader.
    await expectReply(await connect(follower), 'INCR n', ':2\r\n')
  })

  test('because it is unreachable, the write fails after two seconds and nothing is written', async () => {
    const { clock, group, leader, follower, connect } = await start()
    const client = await connect(follower)
    cut(group, follower, leader)
    client.send(respOf('INCR', 'n'))
    await turns(100)
    expect(client.socket.bytesRead).toBe(0)
    await pass(clock, 3)
    expect((await client.bytes(12)).toString()).toBe('-CLUSTERDOWN')
    await expectReply(await connect(leader), 'GET n', '$-1\r\n')
  })

  test('because there is no leader, the write waits for the next one', async () => {
    const { group, leader, follower, other, connect } = await start()
    const clients = [await connect(follower), await connect(leader)]
    await group.members.loseLeader()
    await turns(50)
    for (const client of clients) client.send(respOf('INCR', 'n'))
    await turns(50)
    await group.members.elect(other)
    const replies = await Promise.all(clients.map(async (client) => (await client.bytes(4)).toString()))
    expect(replies.sort()).toEqual([':1\r\n', ':2\r\n'])
  })
})

describe('without a leader', () => {
  test('a transaction without commands but with watched keys is refused like any other', async () => {
    const { clock, group, follower, connect } = await start()
    const client = await connect(follower)
    await expectReply(client, 'WATCH a', '+OK\r\n')
    await expectReply(client, 'MULTI', '+OK\r\n')
    await group.members.loseLeader()
    await turns(50)
    client.send(respOf('EXEC'))
    await turns(50)
    await pass(clock, 3)
    expect((await client.bytes(12)).toString()).toBe('-CLUSTERDOWN')
  })

  test('a write that fails after this member becomes the leader has an unknown outcome and is not retried', async () => {
    const { group, other, connect } = await start()
    const client = await connect(other)
    await group.members.loseLeader()
    await turns(50)
    client.send(respOf('INCR', 'n'))
    await turns(50)
    const identityOf = vi.spyOn(group.server(other).view.users, 'identityOf').mockImplementation(() => {
      throw new Error('lost on the way')
    })
    await group.members.elect(other)
    expect(await client.rest()).toBe('')
    expect(identityOf).toHaveBeenCalledTimes(1)
  })
})

describe('a server that stops', () => {
  test('does not wait for a lost answer', async () => {
    const { group, leader, follower, connect } = await start()
    const client = await connect(follower)
    cut(group, leader, follower)
    client.send(respOf('INCR', 'n'))
    await turns(100)
    await group.server(follower).stop(1)
    expect(await client.rest()).toBe('')
    await expectReply(await connect(leader), 'GET n', '$1\r\n1\r\n')
  })

  test('does not retry refused writes', async () => {
    const { clock, group, leader, follower, connect } = await start()
    const client = await connect(follower)
    cut(group, follower, leader)
    client.send(respOf('INCR', 'n'))
    await turns(100)
    await group.server(follower).stop(1)
    expect(await client.rest()).toBe('')
    group.cutMessages.clear()
    await pass(clock, 1)
    await expectReply(await connect(leader), 'GET n', '$-1\r\n')
  })
})

test('acknowledged writes run exactly once while leaders change and answers are lost', async () => {
  const { clock, group, connect } = await start()
  const random = randomOf(seed)
  let acknowledged = 0
  let unknown = 0
  let refused = 0
  let left = 300
  const writer = async (id: number): Promise<void> => {
    let client = await connect(id)
    while (left-- > 0) {
      client.send(respOf('INCR', 'n'))
      const first = (await client.bytes(1)).toString()
      if (first === ':') acknowledged++
      else if (first === '') unknown++
      else refused++
      if (first === '') client = await connect(id)
      else while (!(await client.bytes(1)).equals(Buffer.from('\n')));
    }
  }
  let isOver = false
  const trouble = async (): Promise<void> => {
    while (!isOver) {
      await turns(5 + random.below(20))
      const draw = random.below(10)
      if (draw === 0) {
        await group.members.loseLeader()
        await group.members.elect(random.pick(ids), ...ids)
      } else if (draw <= 3) cut(group, random.pick(ids), random.pick(ids))
      else if (draw <= 6) group.cutMessages.clear()
      clock.pass(1)
    }
  }
  const troubled = trouble()
  await Promise.all([...ids, ...ids].map(writer))
  isOver = true
  await troubled
  group.cutMessages.clear()
  await turns(100)
  const [value] = await group.members.store(1).getMany([Buffer.from('n')])
  const done = Number(value?.toString() ?? 0)
  console.log(`${acknowledged} acknowledged, ${unknown} unknown, ${refused} refused, ${done} done`)
  expect(acknowledged).toBeGreaterThan(100)
  expect(unknown).toBeGreaterThan(0)
  expect(done).toBeGreaterThanOrEqual(acknowledged)
  expect(done).toBeLessThanOrEqual(acknowledged + unknown)
})

test('a forwarded transaction returns the replies of range reads', async () => {
  const { group, follower } = await start()
  const ask = await group.connect(follower)
  for (const line of ['MULTI', 'MSET a 1 b 2', 'KEYS *', 'KEYS c*', 'RANGE a b', 'DBSIZE']) await ask(line)
  expect(await ask('EXEC')).toBe('*5 +OK *2 $1 a $1 b *0 *2 $1 a $1 1 :2')
})

test('the messages of forwarded transactions go out once, in the order of the commits', async () => {
  const { leader, follower, other, connect } = await start()
  const [subscriber, ...writers] = await Promise.all([follower, other, leader, follower].map((id) => connect(id)))
  const message = (text: string) => `*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\n${text}\r\n`
  await expectReply(subscriber as RawClient, 'SUBSCRIBE c', '*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n')
  const replies = await Promise.all(
    writers.map(async (writer, i) => {
      writer.send(Buffer.concat([respOf('MULTI'), respOf('INCR', 'n'), respOf('PUBLISH', 'c', `${i}`), respOf('EXEC')]))
      const [place, receivers] = (await writer.bytes(35)).toString().match(/(?<=:)\d/g) ?? []
      return { i, place: Number(place), receivers }
    })
  )
  expect(replies.map(({ receivers }) => receivers)).toEqual(['0', '0', '1'])
  const wanted = replies.sort((a, b) => a.place - b.place).map(({ i }) => message(`${i}`))
  await expectReply(writers[1] as RawClient, 'PUBLISH c x', ':0\r\n')
  const all = [...wanted, message('x')].join('')
  expect((await subscriber?.bytes(all.length))?.toString()).toBe(all)
})
