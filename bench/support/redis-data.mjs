// Fills a Redis with the data of a web application. Each kind has its share of the bytes in the RDB file.

import { once } from 'node:events'
import { connect } from 'node:net'
import { makeOrders, makeRandom } from './data.mjs'

const random = makeRandom()
const order = makeOrders(random)
const code = () => (2 ** 32 + random(2 ** 32)).toString(16).slice(1)
const uuid = () => `${code()}-${code()}-${code()}-${code()}`
const some = (count, make) => Array.from({ length: count }, (_, i) => make(i)).flat()
const expiry = () => (random(2) === 0 ? ['EX', 86_400 + random(86_400)] : [])
const time = () => 1_767_225_600_000 + random(2 ** 31)
const event = () => JSON.stringify({ id: uuid(), type: 'view', user: random(1e6), at: time(), page: `/item/${code()}` })

const profile = () => ({
  name: `user ${code()}`,
  email: `${code()}@example.com`,
  token: uuid(),
  password: uuid() + uuid().slice(8),
  createdAt: time(),
  seenAt: time(),
  visits: random(1_000),
  plan: ['free', 'team', 'business'][random(3)],
  country: ['de', 'us', 'br', 'in'][random(4)],
  cart: uuid()
})

/** `request(i)` adds about `bytes` to the file. A large collection gets 100 000 elements, 100 at a time. */
export const kinds = {
  documents: {
    share: 0.4,
    bytes: 585,
    request: () => ['SET', `cache:${uuid()}`, JSON.stringify(order()), ...expiry()]
  },
  tokens: { share: 0.1, bytes: 86, request: () => ['SET', `session:${uuid()}`, uuid(), ...expiry()] },
  profiles: { share: 0.2, bytes: 330, request: (i) => ['HSET', `user:${i}`, ...Object.entries(profile()).flat()] },
  lists: { share: 0.1, bytes: 6_800, request: (i) => ['RPUSH', `queue:${Math.floor(i / 1_000)}`, ...some(100, event)] },
  streams: {
    share: 0.05,
    bytes: 75,
    request: (i) => ['XADD', `events:${Math.floor(i / 100_000)}`, '*', 'type', 'view', 'data', event()]
  },
  hashes: {
    share: 0.05,
    bytes: 7_200,
    request: (i) => ['HSET', `owners:${Math.floor(i / 1_000)}`, ...some(100, () => [uuid(), uuid()])]
  },
  sets: { share: 0.05, bytes: 3_600, request: (i) => ['SADD', `seen:${Math.floor(i / 1_000)}`, ...some(100, uuid)] },
  sortedSets: {
    share: 0.05,
    bytes: 4_400,
    request: (i) => ['ZADD', `ranking:${Math.floor(i / 1_000)}`, ...some(100, () => [random(1e6), uuid()])]
  }
}

const encoded = (words) =>
  `*${words.length}\r\n${words.map((word) => `$${String(word).length}\r\n${word}\r\n`).join('')}`

/** Sends the data of these kinds, and lets Redis save it. */
export async function fill(port, names, bytes) {
  const socket = connect(port, '127.0.0.1')
  let replies = ''
  socket.setEncoding('latin1').on('data', (text) => (replies += text))
  socket.write(encoded(['CLIENT', 'REPLY', 'OFF']))
  const shares = names.reduce((sum, name) => sum + kinds[name].share, 0)
  for (const name of names) {
    const count = Math.ceil((bytes * kinds[name].share) / shares / kinds[name].bytes)
    for (let i = 0; i < count; ) {
      let text = ''
      while (i < count && text.length < 2 ** 18) text += encoded(kinds[name].request(i++))
      if (!socket.write(text, 'latin1')) await once(socket, 'drain')
    }
  }
  socket.write([['CLIENT', 'REPLY', 'ON'], ['SAVE'], ['DBSIZE'], ['QUIT']].map(encoded).join(''))
  await once(socket, 'close')
  const [, keys] = /^\+OK\r\n\+OK\r\n:(\d+)\r\n/.exec(replies) ?? []
  if (keys === undefined) throw new Error(`Redis has not saved the data: ${replies}`)
  return Number(keys)
}
