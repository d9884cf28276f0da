// Tests a client with the addresses of several members: it finds and follows the leader, keeps the order of its calls,
// and executes no write twice.
import { describe, expect, test } from 'vitest'
import { Client } from '../../../server/client/client.ts'
import { Endpoints, targetOf } from '../../../server/client/endpoints.ts'
import { ClientError } from '../../../server/client/errors.ts'
import type { ClientOptions } from '../../../server/client/options.ts'
import { seedOf } from '../../support/campaign.ts'
import { ids, type ServedMembers } from '../cluster/support/served-members.ts'
import { lead, startCluster } from '../cluster/support/steered-cluster.ts'
import { type Answering, FakeServer } from '../support/fake-server.ts'
import { randomOf } from '../support/random.ts'
import { atEnd } from '../support/served.ts'
import { turnEnvironment, turns } from '../support/turns.ts'

const seed = seedOf('client and leader')
const reconnect = { firstMs: 1, mostMs: 4 }
const codeOf = (error: unknown): string => (error instanceof ClientError ? error.code : String(error))

async function clientOf(addresses: readonly string[], options: ClientOptions = {}): Promise<Client> {
  const client = await Client.connect({ addresses, reconnect, environment: turnEnvironment, ...options })
  atEnd(() => client.close())
  return client
}

/** The addresses of all members, with the followers first. */
const addressesOf = (group: ServedMembers): string[] => [2, 3, 1].map((id) => group.address(id))

describe('over three members', () => {
  test('finds the leader, and keeps the order of its calls when the leader changes', async () => {
    const { group } = await startCluster()
    const client = await clientOf(addressesOf(group))
    const sums = Array.from({ length: 100 }, () => client.increment('n'))
    const last = client.get('n')
    expect(await Promise.all(sums)).toEqual(Array.from({ length: 100 }, (_, i) => i + 1))
    expect(await last).toBe('100')
    expect((await client.status()).role).toBe('LEADER')
    await lead(group, 2)
    const more = Array.from({ length: 50 }, () => client.increment('n'))
    expect(await Promise.all(more)).toEqual(Array.from({ length: 50 }, (_, i) => i + 101))
    expect((await client.status()).role).toBe('LEADER')
  })

  test('without sessions, lost leaders leave only sent writes unknown, and none is executed twice', async () => {
    const { group } = await startCluster()
    const random = randomOf(seed)
    const plain = { exactlyOnce: false }
    const clients = [
      await clientOf(addressesOf(group), plain),
      await clientOf(addressesOf(group), { ...plain, poolSize: 1 })
    ]
    let acknowledged = 0
    let unknown = 0
    let left = 400
    const writing = async (client: Client): Promise<void> => {
      while (left-- > 0 || unknown === 0) {
        const outcome = await client.increment('n').then(() => 'done', codeOf)
        expect(['done', 'OUTCOME_UNKNOWN']).toContain(outcome)
        if (outcome === 'done') acknowledged++
        else unknown++
        const before = acknowledged
        expect(Number(await client.get('n'))).toBeGreaterThanOrEqual(before)
      }
    }
    let isOver = false
    const trouble = async (): Promise<void> => {
      while (!isOver) {
        await turns(100 + random.below(200))
        const killed = random.below(3) === 0 ? group.members.leader?.id : undefined
        if (killed !== undefined) await group.kill(killed)
        await group.members.loseLeader()
        await turns(random.below(20))
        await group.members.elect(random.pick(ids), ...ids)
        if (killed !== undefined) await group.restart(killed)
      }
    }
    const troubled = trouble()
    await Promise.all(clients.flatMap((client) => [writing(client), writing(client), writing(client)]))
    isOver = true
    await troubled
    const done = Number(await (clients[0] as Client).get('n'))
    console.log(`${acknowledged} acknowledged, ${unknown} unknown, ${done} done`)
    expect(unknown).toBeGreaterThan(0)
    expect(done).toBeGreaterThanOrEqual(acknowledged)
    expect(done).toBeLessThanOrEqual(acknowledged + unknown)
  })
})

describe('with fake servers', () => {
  async function listen(answer: Answering): Promise<FakeServer> {
    const server = await FakeServer.listen(answer)
    atEnd(() => server.close())
    return server
  }
  const at = ({ port }: FakeServer) => `127.0.0.1:${port}`
  const handshake = ({ words: [name] }: { readonly words: readonly string[] }) =>
    name === 'HELLO' || name === 'CLIENT' ? '+OK\r\n' : undefined

  test('a call that no member accepts is retried on the others, and finally rejects with NO_LEADER', async () => {
    const down: Answering = (asked) => handshake(asked) ?? '-CLUSTERDOWN nobody leads\r\n'
    const [first, second] = [await listen(down), await listen(down)]
    const client = await clientOf([at(first), at(second)], { poolSize: 1 })
    expect(await client.put('k', 'v').catch(codeOf)).toBe('NO_LEADER')
    const puts = [first, second].map(({ lines }) => lines.filter((line) => line.startsWith('SET')).length)
    expect(puts[0]).toBeGreaterThan(3)
    expect(puts[1]).toBeGreaterThan(3)
    expect((puts[0] as number) + (puts[1] as number)).toBe(17)
    second.answer = () => '+OK\r\n'
    await client.put('k', 'v')
  })

  test('a refused write is not retried after a later write was executed', async () => {
    let isElected = false
    const member = await listen((asked) => {
      if (handshake(asked) !== undefined) return '+OK\r\n'
      const { words } = asked
      if (words[0] === 'GET') return '$4\r\nlate\r\n'
      isElected = words[2] === 'late'
      return isElected ? '+OK\r\n' : '-CLUSTERDOWN nobody leads\r\n'
    })
    const other = await listen((asked) => handshake(asked) ?? '$4\r\nlate\r\n')
    const client = await clientOf([at(member), at(other)], { poolSize: 1 })
    const outcomes = await Promise.all([
      client.put('k', 'early').catch(codeOf),
      client.put('k', 'late').then(() => 'done'),
      client.get('k')
    ])
    expect(outcomes).toEqual(['NO_LEADER', 'done', 'late'])
    expect([...member.lines, ...other.lines].filter((line) => line === 'SET k early')).toHaveLength(1)
  })

  test('a write without a reply is not retried', async () => {
    const first = await listen((asked) => {
      if (handshake(asked) !== undefined) return '+OK\r\n'
      asked.socket.destroy()
      return undefined
    })
    const second = await listen(() => '+OK\r\n')
    const client = await clientOf([at(first), at(second)], { poolSize: 1 })
    expect(await client.put('k', 'v').catch(codeOf)).toBe('OUTCOME_UNKNOWN')
    await client.put('other', 'v')
    expect(second.lines.filter((line) => line.startsWith('SET'))).toEqual(['SET other v'])
  })

  test('follows a leader that is not among the addresses, and skips unreachable members', async () => {
    const leader = await listen(() => '+OK\r\n')
    const member = await listen((asked) => handshake(asked) ?? `-REDIRECT ${at(leader)}\r\n`)
    const gone = await FakeServer.listen()
    const nobody = at(gone)
    await gone.close()
    const client = await clientOf([nobody, at(member)])
    await client.put('k', 'v')
    expect(leader.lines.filter((line) => line.startsWith('SET'))).toEqual(['SET k v'])
  })

  test('with a single address, the refusal of a follower rejects the call', async () => {
    const member = await listen((asked) => handshake(asked) ?? '-READONLY not here\r\n')
    const client = await Client.connect({ port: member.port })
    atEnd(() => client.close())
    expect(await client.put('k', 'v').catch(codeOf)).toBe('NOT_LEADER')
  })
})

test('invalid addresses are refused, and so are addresses together with host or port', async () => {
  for (const options of [
    { addresses: [] },
    { addresses: ['nowhere'] },
    { addresses: ['a:0'] },
    { addresses: ['a:1'], host: 'b' },
    { addresses: ['a:1'], port: 2 }
  ]) {
    expect(await Client.connect(options).catch(codeOf)).toBe('INVALID_ARGUMENT')
  }
  expect(targetOf('[::1]:9000', undefined)).toEqual({ host: '::1', port: 9000, tls: undefined })
  expect(targetOf('::1:9000', undefined)).toEqual({ host: '::1', port: 9000, tls: undefined })
})

test('endpoints: the leader is preferred, else the addresses in turn; simultaneous failures count once', () => {
  const targets = ['a', 'b', 'c'].map((host) => ({ host, port: 1, tls: undefined }))
  const endpoints = new Endpoints(targets)
  const { current } = endpoints
  endpoints.failed(current)
  endpoints.failed(current)
  expect(endpoints.current.host).toBe('b')
  endpoints.learn('c:1')
  expect(endpoints.current.host).toBe('c')
  endpoints.failed(endpoints.current)
  expect(endpoints.current.host).toBe('b')
  endpoints.learn('b:1')
  endpoints.failed(endpoints.current)
  expect(endpoints.current.host).toBe('c')
})
