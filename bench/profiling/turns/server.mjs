// The groups of `turns` that send commands to a server. `measure` takes the servers to watch by the names of their rows.

import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { keyOf, makeRandom, scattered } from '../../support/data.mjs'
import { waitFor } from '../../support/nodes.mjs'
import { sized } from '../../support/trial.mjs'
import { encode, withServer } from '../../support/watched-server.mjs'

const elements = sized(200_000, 200)
const longValue = () => Buffer.alloc(sized(50_000_000, 500_000), 'varve')
const repeated = (length, wordsOf) => Array.from({ length }, (_, i) => wordsOf(i)).flat()

/** Measures commands, which are given by the names of their rows. */
async function measureEach(server, measure, commands) {
  for (const [name, text] of Object.entries(commands))
    await measure({ [name]: server }, () => server.load(1, () => text.split(' ')))
}

export const waiters = (path, measure) =>
  withServer(path, async (server) => {
    const sockets = await server.newSockets(sized(10_000, 10))
    const serve = async (name, waiting, write) => {
      for (const socket of sockets) socket.write(encode(waiting.split(' ')))
      await server.untilBlocked(sockets.length)
      const replies = sockets.map((socket) => once(socket, 'data'))
      await measure({ [name]: server }, () => Promise.all([write(), ...replies]))
    }
    const jobs = sockets.map(() => 'job')
    await serve('RPUSH to 10 000 waiters', 'BLPOP list 0', () => server.redis.rpush('list', jobs))
    await serve('XADD to 10 000 waiters', 'XREAD BLOCK 0 STREAMS s $', () => server.redis.xadd('s', '*', 'f', 'v'))
  })

export const dump = (path, measure) =>
  withServer(path, async (server) => {
    await server.load(elements, (i) => ['XADD', 's', '*', 'order', i, 'text', 'v'.repeat(100)])
    await server.redis.xgroup('CREATE', 's', 'g', 0)
    await server.load(100, (i) => ['XREADGROUP', 'GROUP', 'g', i, 'COUNT', elements / 200, 'STREAMS', 's', '>'], 1)
    await measureEach(server, measure, { 'DUMP of a stream of 200 000 entries': 'DUMP s' })
  })

export const geo = (path, measure) =>
  withServer(path, async (server) => {
    const random = makeRandom()
    const placeOf = (number) => [13 + random(1e6) / 1e6, 52 + random(1e6) / 1e6, keyOf(number)]
    await server.load(elements / 100, (i) => ['GEOADD', 'places', ...repeated(100, (j) => placeOf(100 * i + j))], 10)
    const area = 'places FROMLONLAT 13.5 52.5 BYRADIUS 100 km'
    await measureEach(server, measure, {
      'GEOSEARCH of 200 000 places': `GEOSEARCH ${area}`,
      'GEOSEARCH, the nearest 1 000': `GEOSEARCH ${area} ASC COUNT 1000`,
      'GEOSEARCH, sorted and with details': `GEOSEARCH ${area} ASC WITHCOORD WITHDIST`,
      'GEOSEARCHSTORE with distances': `GEOSEARCHSTORE found ${area} STOREDIST`
    })
  })

function setDocument(i) {
  const note = 'Leave the parcel at the door of the second house.'
  const document = { tag: `tag${i % 4}`, n: scattered(i), name: `Customer ${i}`, note }
  return ['SET', `doc:${String(i).padStart(9, '0')}`, JSON.stringify(document)]
}

async function buildIndexes(redis, commands) {
  for (const command of commands) await redis.call(...command.split(' '))
  for (; ; await sleep(20)) {
    const states = (await redis.call('VARVE.INDEX', 'LIST')).map((index) => index[index.indexOf('state') + 1])
    if (states.every((state) => state === 'ready')) return
    if (!states.includes('building')) throw new Error(`The indexes are ${states}.`)
  }
}

export const queries = (path, measure) =>
  withServer(path, async (server) => {
    await server.load(elements, setDocument)
    const builds = {
      'FT.CREATE on 200 000 documents': [
        'FT.CREATE docs ON json PREFIX 1 doc: SCHEMA $.tag AS tag TAG $.n AS n NUMERIC'
      ],
      'VARVE.INDEX CREATE, twice': ['VARVE.INDEX CREATE tag ON tag', 'VARVE.INDEX CREATE n ON n']
    }
    for (const [name, commands] of Object.entries(builds))
      await measure({ [name]: server }, () => buildIndexes(server.redis, commands))
    await measureEach(server, measure, {
      'FT.SEARCH, the first total': 'FT.SEARCH docs * SORTBY n',
      'FT.SEARCH, the total of a union': 'FT.SEARCH docs @tag:{tag0|tag1|tag2}',
      'FT.SEARCH, the total of a prefix': 'FT.SEARCH docs @tag:{ta*}',
      'FT.SEARCH, 10 000 of 200 000 sorted': 'FT.SEARCH docs * SORTBY tag DESC LIMIT 0 10000',
      'FT.SEARCH, an offset of 190 000': 'FT.SEARCH docs * SORTBY tag LIMIT 190000 10',
      'VARVE.QUERY, the largest page of 50 000 in order': 'VARVE.QUERY WHERE tag = tag1 ORDERBY n LIMIT 10000',
      'VARVE.COUNT of a range': 'VARVE.COUNT WHERE n >= 0',
      'VARVE.INDEX VERIFY': 'VARVE.INDEX VERIFY n'
    })
  })

export const texts = (path, measure) =>
  withServer(path, async (server) => {
    const random = makeRandom()
    const newText = () => repeated(3_000, () => `word${random(1 + random(100))}`).join(' ')
    await server.redis.call(...'FT.CREATE texts SCHEMA text TEXT'.split(' '))
    await server.load(elements / 200, (i) => ['HSET', keyOf(i), 'text', newText()], 10)
    await measureEach(server, measure, {
      'FT.SEARCH, a prefix in texts of 20 KB': 'FT.SEARCH texts word9*',
      'FT.SEARCH, a phrase in them': 'FT.SEARCH texts "word98,word99"',
      'FT.SEARCH, sorted by them': 'FT.SEARCH texts * SORTBY text'
    })
  })

export const bits = (path, measure) =>
  withServer(path, async (server) => {
    const value = longValue()
    await measure({ 'SET of 50 MB': server }, () => server.redis.set('bits', value))
    await measureEach(server, measure, {
      'GET of 50 MB': 'GET bits',
      'DUMP of 50 MB': 'DUMP bits',
      'the first GETBIT of 50 MB': 'GETBIT bits 1000',
      'the first SETBIT of 50 MB': 'SETBIT bits 1000 1'
    })
  })

export const tracking = (path, measure) =>
  withServer(path, async (server) => {
    const on = ['TRACKING', 'ON', 'BCAST', 'REDIRECT', await server.newClient().client('ID')]
    const track = (first, count) => {
      const prefixes = repeated(count, (i) => ['PREFIX', keyOf(scattered(first + i))])
      return () => server.redis.call('CLIENT', on.concat(prefixes))
    }
    await measure({ 'CLIENT TRACKING of 100 000 prefixes': server }, track(100, elements / 2))
    await measure({ 'CLIENT TRACKING of 100 more': server }, track(0, 100))
    await measureEach(server, measure, { 'INFO beside these prefixes': 'INFO stats' })
  })

async function measureMembers(members, measure) {
  const leader = await waitFor('a leader', async () => {
    for (const member of members) if ((await member.redis.role())[0] === 'master') return member
  })
  const follower = members.find((member) => member !== leader)
  const write = (name, words) =>
    measure({ [`${name}: a leader`]: leader, [`${name}: a follower`]: follower }, async () => {
      await leader.redis.call(...words)
      while ((await follower.redis.exists(words[1])) === 0) await sleep(10)
    })
  await follower.redis.readonly()
  await leader.load(elements / 100, (i) => ['SADD', 'set', ...repeated(100, (j) => keyOf(100 * i + j))], 10)
  await write('SPOP of 100 000 members', ['SPOP', 'set', elements / 2])
  await write('SET of 50 MB', ['SET', 'long', longValue()])
}

// A member starts only when its cluster has a leader, so all start at once. The last one runs the measurements.
export async function cluster(path, measure) {
  const peers = (await steadyPorts(3)).map((port) => ({ host: '127.0.0.1', port }))
  const members = []
  const { promise: finished, resolve: finish } = Promise.withResolvers()
  const work = (member) => {
    if (members.push(member) === peers.length) finish(measureMembers(members, measure))
    return finished
  }
  const configOf = ({ port }, i) => ({
    node: { id: i + 1, role: i === 0 ? 'leader' : 'follower' },
    replication: { port },
    cluster: { election_timeout_ms: 2500 },
    peers
  })
  await Promise.all(peers.map((peer, i) => withServer(`${path}-${i}`, work, configOf(peer, i)))).finally(finish)
}
