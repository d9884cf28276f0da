// Tests connection and server commands. Replies that Redis defines are compared with those of redis-server, byte for
// byte.
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { Server } from '../../../../server/start/server.ts'
import { hasCommand, skipUnless } from '../../../support/skip.ts'
import { connectTo, peerAt } from '../../support/ask.ts'
import { RawClient, requestOf } from '../../support/raw-client.ts'
import { type RedisServer, startRedis } from '../../support/redis-server.ts'
import { atEnd, clientOf, databaseStore, FakeClock, served } from '../../support/served.ts'
import { useCheapHashes } from '../../support/users.ts'

useCheapHashes()

/** Requests whose reply does not depend on the server. */
const same = `
client
client foo
client id x
client kill
client kill 1.2.3.4:5
client kill id 999
client kill foo bar
client kill type foo
client kill id x
client kill id
client setname a\\ b
client setname me
client getname
client list type foo
client list foo
client list id x
client no-evict on
client no-evict foo
client reply foo
client trackinginfo
client getredir
hello 4
hello x
hello 3 foo
hello 3 setname a\\ b
hello 3 setname
auth a b c
select 0
select 99
select x
select 99999999999
select -1
select
config get
config get nope
config set
config set foo
config set foo bar
config set slowlog-max-len x
config set databases 3
config set slowlog-max-len 10 slowlog-max-len 11
config set slowlog-max-len 64
config get SLOWLOG-MAX-*
config foo
config rewrite x
config resetstat
module
acl whoami
acl
wait 0 0
wait x 0
wait 0 x
wait 0 -1
memory usage nope
memory usage foo samples x
memory usage foo bar
memory foo
set foo bar
set n 12
object encoding foo
object encoding n
object encoding nope
object refcount foo
object idletime foo
object freq foo
object freq nope
object foo bar
object
slowlog get -2
slowlog get x
config set slowlog-log-slower-than -1
slowlog reset
slowlog len
slowlog get
latency latest
latency history x
latency reset
latency foo
debug
readonly
readwrite
cluster info
cluster
command getkeys mset a 1 b 2
command getkeys get k
command getkeys ping x y
command getkeys nope x
command getkeys get a b
command info nope
command info get
command docs nope
command list filterby module nope
command list filterby foo x
command list x
command foo
pubsub
pubsub channels a b
pubsub channels
pubsub numsub a b
pubsub numsub
pubsub numpat
pubsub numpat x
pubsub foo
publish a
publish a b
subscribe a b a
ping
ping x
get foo
unsubscribe z
psubscribe a*
pubsub numpat
unsubscribe a
unsubscribe b
punsubscribe
unsubscribe
punsubscribe
subscribe
echo hi
ping
reset
client getname
role
time x
quit`
  .trim()
  .split('\n')

const wordsOf = (line: string): string[] => line.split(/(?<!\\) /).map((word) => word.replaceAll('\\ ', ' '))

const alike = (pattern: RegExp) => ({ theirs: pattern, ours: pattern })

/** Replies that differ, as patterns of the reply of Redis (`theirs`) and of varve (`ours`). */
const otherwise: Readonly<Record<string, { readonly theirs: RegExp; readonly ours: RegExp }>> = {
  role: alike(/^\*3\r\n\$6\r\nmaster\r\n:\d+\r\n\*0\r\n$/),
  'latency foo': alike(/^-ERR unknown subcommand 'foo'/),
  // The clock of varve stands still here. Redis counts whole seconds, and one may end between SET and OBJECT IDLETIME.
  'object idletime foo': { theirs: /^:[01]\r\n$/, ours: /^:0\r\n$/ }
}

describe.runIf(skipUnless('redis-server', hasCommand('redis-server'), 'needs the Debian package redis-server'))(
  'as Redis',
  () => {
    let redis: RedisServer
    beforeAll(async () => {
      redis = await startRedis()
    })
    afterAll(() => redis.stop())

    test.each([[undefined], ['2'], ['3']])('request by request, HELLO %s', async (version) => {
      const server = await served({ store: await databaseStore(), clock: new FakeClock() })
      const ours = await RawClient.connect({ port: server.address.port })
      const theirs = await RawClient.connect({ path: redis.path })
      atEnd(() => {
        ours[Symbol.dispose]()
        theirs[Symbol.dispose]()
      })
      if (version !== undefined) for (const peer of [ours, theirs]) await peer.ask([requestOf('HELLO', version)])
      const faults: object[] = []
      for (const line of same) {
        const count = line === 'subscribe a b a' ? 3 : 1
        const [expected = '', actual = ''] = await Promise.all(
          [theirs, ours].map(async (peer) => (await peer.ask([requestOf(...wordsOf(line))], count)).join(''))
        )
        const known = otherwise[line]
        const isSame =
          known === undefined ? actual === expected : known.ours.test(actual) && known.theirs.test(expected)
        if (!isSame) faults.push({ line, expected, actual })
      }
      expect(faults).toEqual([])
    })
  }
)

describe('information about the server', () => {
  const peerOf = async (server: Server): Promise<RawClient> => {
    return peerAt({ port: server.address.port })
  }
  const ask = async (peer: RawClient, line: string): Promise<string> =>
    (await peer.ask([requestOf(...wordsOf(line))])).join('')

  test('INFO returns the requested sections', async () => {
    const server = await served({ store: await databaseStore() })
    const peer = await peerOf(server)
    const titles = (text: string) => [...text.matchAll(/^# (\w+)\r$/gm)].map(([, title]) => title)
    const usual = ['Server', 'Clients', 'Memory', 'Persistence', 'Stats', 'Replication', 'CPU', 'Modules', 'Errorstats']
    expect(titles(await ask(peer, 'INFO'))).toEqual([...usual, 'Cluster', 'Keyspace', 'Varve'])
    expect(titles(await ask(peer, 'INFO all'))).toContain('Commandstats')
    expect(titles(await ask(peer, 'INFO server VARVE'))).toEqual(['Server', 'Varve'])
    expect(titles(await ask(peer, 'INFO nope'))).toEqual([])
    expect(await ask(peer, 'INFO clients')).toContain('connected_clients:1\r\n')
    expect(await ask(peer, 'INFO varve')).toMatch(/\r\nhealth:ok\r\n(.*\r\n)*tables:\d+\r\n/)
    await ask(peer, 'SET there 1')
    expect(await ask(peer, 'INFO keyspace')).toMatch(/\r\ndb0:keys=\d+,expires=0,avg_ttl=0,subexpiry=0\r\n/)
    expect(await ask(peer, 'INFO persistence')).toContain('loading:0\r\n')
  })

  test('counts commands, rejections and errors until CONFIG RESETSTAT', async () => {
    const server = await served({ store: await databaseStore() })
    const peer = await peerOf(server)
    for (const line of ['SET a x', 'GET a', 'GET a', 'GET', 'INCR a', 'NOPE', 'CLIENT ID']) await ask(peer, line)
    const text = await ask(peer, 'INFO commandstats')
    expect(text).toMatch(/cmdstat_get:calls=2,usec=\d+,usec_per_call=[\d.]+,rejected_calls=1,failed_calls=0\r\n/)
    expect(text).toMatch(/cmdstat_incr:calls=1,.*,rejected_calls=0,failed_calls=1\r\n/)
    expect(text).toContain('cmdstat_client|id:calls=1,')
    expect(await ask(peer, 'INFO errorstats')).toContain('errorstat_ERR:count=3\r\n')
    expect(await ask(peer, 'LATENCY HISTOGRAM get')).toMatch(/^\*2\r\n\$3\r\nget\r\n\*4\r\n\$5\r\ncalls\r\n:2\r\n/)
    await ask(peer, 'CONFIG RESETSTAT')
    expect(await ask(peer, 'INFO commandstats')).not.toContain('cmdstat_get')
  })

  test('the slow log omits passwords, and shortens long arguments', async () => {
    const server = await served({ store: await databaseStore() })
    const peer = await peerOf(server)
    await ask(peer, 'CONFIG SET slowlog-log-slower-than 0')
    await ask(peer, 'CLIENT SETNAME me')
    await ask(peer, `SET key ${'v'.repeat(200)}`)
    await ask(peer, 'HELLO 2 AUTH ada s3cret')
    await ask(peer, 'AUTH s3cret')
    const text = await ask(peer, 'SLOWLOG GET 3')
    expect(text).not.toContain('s3cret')
    expect(text).toContain('$4\r\nauth\r\n$10\r\n(redacted)\r\n')
    expect(text).toContain(`${'v'.repeat(128)}... (72 more bytes)\r\n`)
  })

  test('the slow log has the words as they were sent, and of a secret request those of its command', async () => {
    const ask = await connectTo((await served()).address)
    for (const line of ['CONFIG SET slowlog-log-slower-than 0', 'Config GET port', 'CONFIG SET timeout 0'])
      await ask(line)
    expect(await ask('SLOWLOG GET 2')).toMatch(
      /\*3 \$6 config \$3 set \$10 \(redacted\) .* \*3 \$6 Config \$3 GET \$4 port /
    )
  })

  test('MODULE LIST, HELLO, INFO and COMMAND LIST name the same modules', async () => {
    const ask = await connectTo((await served()).address)
    const modules = await ask('MODULE LIST')
    const rest = '$3 ver :20600 $4 path $0  $4 args *0'
    expect(modules).toBe(`*2 *8 $4 name $6 search ${rest} *8 $4 name $6 ReJSON ${rest}`)
    expect(await ask('HELLO')).toContain(`modules ${modules}`)
    expect(await ask('INFO modules')).toMatch(/module:name=search,ver=20600,.* module:name=ReJSON,ver=20600,/)
    expect(await ask('COMMAND LIST FILTERBY MODULE search')).toMatch(/^\*\d+( \$\d+ ft\.\w+)+$/)
    expect(await ask('COMMAND LIST FILTERBY MODULE rejson')).toMatch(/^\*\d+( \$\d+ json\.\w+)+$/)
  })

  test.each(['GETKEYS', 'GETKEYSANDFLAGS'])('the slow log hides the request in COMMAND %s', async (name) => {
    const peer = await peerOf(await served())
    await ask(peer, 'CONFIG SET slowlog-log-slower-than 0')
    await ask(peer, `COMMAND ${name} MIGRATE host 1 key 0 100 AUTH s3cret`)
    const text = await ask(peer, 'SLOWLOG GET 1')
    expect(text).not.toContain('s3cret')
    expect(text).toContain('(redacted)')
  })

  test('the slow log keeps only the configured number of entries', async () => {
    const peer = await peerOf(await served())
    await ask(peer, 'CONFIG SET slowlog-log-slower-than 0')
    for (let i = 0; i < 3; i++) await ask(peer, 'PING')
    await ask(peer, 'CONFIG SET slowlog-max-len 1')
    expect(await ask(peer, 'SLOWLOG LEN')).toBe(':1\r\n')
  })

  /** Three connections: one with a name, a subscriber, and one in a transaction. */
  async function threePeers() {
    const server = await served({ store: await databaseStore() })
    const [first, second, third] = [await peerOf(server), await peerOf(server), await peerOf(server)]
    await ask(first, 'CLIENT SETNAME first')
    await ask(second, 'SUBSCRIBE news')
    await ask(third, 'MULTI')
    return { first, second, third }
  }

  test('CLIENT LIST shows the state of each connection, or of the requested ones', async () => {
    const { first } = await threePeers()
    const list = await ask(first, 'CLIENT LIST')
    expect(list).toMatch(
      /id=1 addr=127\.0\.0\.1:\d+ laddr=127\.0\.0\.1:\d+ fd=-1 name=first .* cmd=client\|list user=default /
    )
    expect(list).toMatch(/id=2 .* flags=P db=0 sub=1 .* cmd=subscribe /)
    expect(list).toMatch(/id=3 .* flags=x .* multi=0 /)
    expect(await ask(first, 'CLIENT LIST TYPE pubsub')).toMatch(/^\$\d+\r\nid=2 [^\n]*\n\r\n$/)
    expect(await ask(first, 'CLIENT LIST ID 3 9')).toMatch(/^\$\d+\r\nid=3 [^\n]*\n\r\n$/)
  })

  test('CLIENT KILL closes the matching connections, but its own only with SKIPME no', async () => {
    const { first, second, third } = await threePeers()
    expect(await ask(first, 'CLIENT KILL TYPE pubsub')).toBe(':1\r\n')
    await expect(ask(second, 'PING')).rejects.toThrow('the connection ended')
    expect(await ask(first, 'PUBSUB NUMSUB news')).toBe('*2\r\n$4\r\nnews\r\n:0\r\n')
    expect(await ask(first, 'CLIENT KILL ID 1')).toBe(':0\r\n')
    expect(await ask(first, 'CLIENT KILL ID 1 SKIPME no')).toBe(':1\r\n')
    await expect(ask(first, 'PING')).rejects.toThrow('the connection ended')
    expect(await ask(third, 'PING')).toBe('+QUEUED\r\n')
  })

  test('CONFIG SET maxclients takes effect', async () => {
    const server = await served()
    const peer = await peerOf(server)
    expect(await ask(peer, 'CONFIG SET maxclients 1')).toBe('+OK\r\n')
    const late = await clientOf(server)
    expect(await late.rest()).toBe('-ERR max number of clients reached\r\n')
    expect(await ask(peer, 'INFO stats')).toContain('rejected_connections:1\r\n')
  })

  test('replies to requests before HELLO keep the previous protocol version', async () => {
    const peer = await peerOf(await served())
    const replies = await peer.ask(
      ['GET x', 'HELLO 3', 'GET x', 'HELLO 2', 'GET x'].map((l) => requestOf(...wordsOf(l)))
    )
    expect([replies[0], replies[2], replies[4]]).toEqual(['$-1\r\n', '_\r\n', '$-1\r\n'])
  })
})
