// Crowds: many clients that each send the same moderate requests at once.
import { filled, times } from './shape.mjs'

/**
 * @typedef {import('./shape.mjs').Request} Request
 *
 * @typedef {object} Crowd
 * @property {() => Request[]} requests What each client sends.
 * @property {() => Request[]} [data] What is stored before.
 * @property {() => Request[]} [waking] What another client sends while the crowd is blocked.
 */

export const crowdSize = 500
/** The defaults in a container of 256 MiB. */
export const crowdLimits = { input: '16MiB', output: '32MiB' }

const page = filled(800_000)
/** @type {(count: number, bytes?: number) => Buffer[]} */
const words = (count, bytes = 5) => times(count, (i) => filled(bytes, i))
/** @type {(count: number, bytes: number) => (number | Buffer)[]} */
const pairs = (count, bytes) => words(count, bytes).flatMap((word, i) => [i, word])
/** @type {(count: number) => number[]} */
const numbers = (count) => times(count, (i) => i)
/** @type {(requests: Request[]) => Request[]} */
const transaction = (requests) => [['MULTI'], ...requests, ['EXEC']]
const storedPage = () => [['SET', 'k', page]]
const fragments = () => [['MSET', ...pairs(10, 100_000)]]
/** @type {(count: number) => () => Request[]} */
const list = (count) => () => [['RPUSH', 'k', ...words(count, 2_000)]]

/** @type {Record<string, Crowd>} */
export const crowds = {
  'a long value': { requests: () => [['SET', 'k', page, 'EX', 600]] },
  'a pipeline of values that fit into one read': { requests: () => times(10, (i) => ['SET', i, filled(60_000)]) },
  'a pipeline of short writes': { requests: () => times(500, (i) => ['HSET', 'k', i % 9, 1]) },
  'many values': { requests: () => [['MSET', ...pairs(400, 2_000)]] },
  'short arguments in one chunk': { requests: () => [['HSET', 'k', ...words(1_400)]] },
  'short arguments in one read': { requests: () => [['RPUSH', 'k', ...words(5_000)]] },
  'many keys to read': { requests: () => [['MGET', ...words(8_000)]] },
  'a long element': { requests: () => [['XADD', 'k', 'MAXLEN', 5, '*', 'page', page]] },
  'a long document': { requests: () => [['JSON.SET', 'k', '$', `"${filled(400_000)}"`]] },
  'a long message': { requests: () => [['PUBLISH', 'k', page]] },
  'a long argument of a script': {
    requests: () => [['EVAL', "return redis.call('SET', KEYS[1], ARGV[1])", 1, 'k', page]]
  },
  'a transaction of long values': { requests: () => transaction(times(4, (i) => ['SET', i, filled(200_000)])) },
  'a transaction of many commands': { requests: () => transaction(times(600, (i) => ['SET', i, filled(1_000)])) },
  'a copy of a long value': { data: storedPage, requests: () => [['COPY', 'k', 'target', 'REPLACE']] },
  'an echo': { requests: () => [['ECHO', page]] },
  'a read of a long value': { data: () => [['SET', 'k', filled(3_000_000)]], requests: () => [['GET', 'k']] },
  'a read of long values': { data: fragments, requests: () => [['MGET', ...numbers(10)]] },
  'a read of many values': {
    data: () => [['MSET', ...pairs(400, 2_000)]],
    requests: () => [['MGET', ...numbers(400)]]
  },
  'a read of a hash': { data: () => [['HSET', 'k', ...pairs(400, 2_000)]], requests: () => [['HGETALL', 'k']] },
  'a read of a list in chunks': { data: list(1_000), requests: () => [['LRANGE', 'k', 0, -1]] },
  'a sorted list': { data: list(400), requests: () => [['SORT_RO', 'k', 'ALPHA']] },
  'all keys': { data: () => words(400, 2_000).map((key) => ['SET', key, 1]), requests: () => [['KEYS', '*']] },
  'the list of commands': { requests: () => [['COMMAND']] },
  'a long reply of a script': {
    data: storedPage,
    requests: () => [['EVAL', "redis.call('INCR', KEYS[2]) return redis.call('GET', KEYS[1])", 2, 'k', 'count']]
  },
  'a long reply of a transaction': {
    data: fragments,
    requests: () => transaction([['INCR', 'count'], ...times(10, (i) => ['GET', i])])
  },
  'a long reply of a write': { data: storedPage, requests: () => [['GETSET', 'k', page]] },
  'a long entry for blocked readers': {
    requests: () => [['XREAD', 'BLOCK', 0, 'STREAMS', 'k', 0]],
    waking: () => [['XADD', 'k', '*', 'page', page]]
  }
}

/** Those that the release check runs. */
export const shortCrowdNames = ['short arguments in one read', 'a read of long values']
