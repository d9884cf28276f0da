// The intended differences between the replies of varve and Redis 8.8: at most 20, each with its reason and an example.
// differential.test.ts sends the examples to both servers and fails if a difference no longer exists.
import { endOfReply } from '../../support/raw-client.ts'

export interface Difference {
  readonly name: string
  readonly reason: string
  /** Requests of which the last one gets different replies. */
  readonly example: readonly (readonly string[])[]
  /** Whether two replies are equal apart from this difference. */
  readonly allows?: (request: readonly string[], redis: string, varve: string) => boolean
}

const long = 'k'.repeat(65_536)

export const differences: readonly Difference[] = [
  {
    name: 'missing commands',
    reason: 'varve lacks some commands that are newer than Redis 8.2, and says why',
    example: [['ARLEN', 'absent']]
  },
  {
    name: 'order of keys',
    reason: 'keys are kept in the order of their bytes; a hash table has none',
    // The order of Redis depends on a random seed, so a few keys may happen to be sorted.
    example: [
      ['MSET', ...Array.from({ length: 100 }, (_, i) => [`key${i}`, '1']).flat()],
      ['KEYS', '*']
    ],
    allows: ([name], redis, varve) => (name === 'KEYS' || name === 'SCAN') && sortedLines(redis) === sortedLines(varve)
  },
  {
    name: 'some key',
    reason: 'RANDOMKEY draws anew each time',
    example: [],
    allows: ([name], redis, varve) => name === 'RANDOMKEY' && redis.startsWith('$') && varve.startsWith('$')
  },
  {
    name: 'cursors',
    reason:
      'a cursor stands for a key in a bounded table, and is 0 once all are told; Redis walks a hash table from any number, a bucket at a time',
    example: [
      ['MSET', 'a', '1', 'b', '2'],
      ['SCAN', '17', 'COUNT', '1']
    ],
    allows: ([name], redis, varve) => name === 'SCAN' && areStepsOfOneWalk(redis, varve)
  },
  {
    name: 'compressed dumps',
    reason:
      'DUMP does not compress, like Redis with `rdbcompression no`; each server restores the payloads of the other',
    example: [
      ['SET', 'k', long],
      ['DUMP', 'k']
    ]
  },
  {
    name: 'dumps of collections',
    reason:
      'DUMP writes the plain encodings; test/system/redis/dump.test.ts shows that each server restores those of the other',
    example: [
      ['RPUSH', 'k', 'a'],
      ['DUMP', 'k']
    ],
    allows: ([name], ...replies) => name === 'DUMP' && replies.every((reply) => /^\$\d+\r\n[^\0]/.test(reply))
  },
  {
    name: 'version of dumps',
    reason: 'DUMP ends with an older version of RDB, and with a checksum that includes it',
    example: [
      ['SET', 'k', 'v'],
      ['DUMP', 'k']
    ],
    allows: ([name], redis, varve) =>
      name === 'DUMP' && redis.length > 18 && redis.slice(0, -12) === varve.slice(0, -12)
  },
  {
    name: 'unknown commands',
    reason: 'the error announces the arguments also if there are none, as in Redis 7.0',
    example: [['NOSUCH']],
    allows: (_request, redis, varve) =>
      isSameButBytesOfErrors(redis, varve.replace(', with args beginning with: \r', '\r'))
  },
  {
    name: 'odd cursors',
    reason: 'a cursor may be empty or negative, and may not begin with a space, as in Redis 7.0',
    example: [['HSCAN', 'k', '-1']],
    allows: ([name = '', ...args], redis, varve) => {
      const cursor = args[name === 'SCAN' ? 0 : 1]
      if (!name.endsWith('SCAN') || cursor === undefined || !/^([- ]\d+)?$/.test(cursor)) return false
      return (cursor.startsWith(' ') ? varve : redis) === '-ERR invalid cursor\r\n'
    }
  },
  {
    name: 'consumers without entries',
    reason:
      'as in Redis 7.0, a read or claim that finds nothing creates no consumer, and a wait for a removed stream ends with UNBLOCKED',
    example: [
      ['XGROUP', 'CREATE', 'k', 'g', '0', 'MKSTREAM'],
      ['XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 'k', '>'],
      ['XGROUP', 'CREATECONSUMER', 'k', 'g', 'c']
    ]
  },
  {
    name: 'long keys',
    reason: 'keys have at most 65 535 bytes',
    example: [['GET', long]]
  },
  {
    name: 'bytes in errors',
    reason: 'what errors say is text: bytes of a request that are no UTF-8 are shown as U+FFFD',
    example: [['h\xe9llo']],
    allows: (_request, redis, varve) => isSameButBytesOfErrors(redis, varve)
  },
  {
    name: 'digits of numbers',
    reason:
      'scores and coordinates have 17 digits as in Redis 7.0; later versions write the shortest form of the same number',
    example: [['ZINCRBY', 'k', '0.1', 'a']],
    allows: (request, redis, varve) => respelled(request, redis) === respelled(request, varve)
  },
  {
    name: 'names of encodings',
    reason: 'OBJECT ENCODING has the names of Redis 7.0',
    example: [
      ['RPUSH', 'k', 'a'],
      ['OBJECT', 'ENCODING', 'k']
    ],
    allows: ([name], ...replies) =>
      name === 'OBJECT' &&
      /^(listpack,quicklist|listpackex,listpack)$/.test(replies.map((reply) => reply.split('\r\n')[1]).join())
  },
  {
    name: 'the far future',
    reason: 'times are safe integers of milliseconds, up to the year 287396',
    example: [
      ['SET', 'k', '1'],
      ['PEXPIREAT', 'k', '9223372036854775807'],
      ['PEXPIRETIME', 'k']
    ]
  },
  {
    name: 'blank weights',
    reason: 'SORT accepts a weight that is empty or begins with a space, as Redis 7.0 does',
    example: [
      ['RPUSH', 'l', '', ' 1'],
      ['SORT', 'l']
    ]
  },
  {
    name: 'the time of a reply',
    reason: 'two servers do not answer in the same millisecond',
    example: [],
    allows: ([name = ''], redis, varve) =>
      /^H?P?(TTL|EXPIRETIME)$/.test(name) && isNear(redis, varve, /^H?P/.test(name) ? 5_000 : 5)
  }
]

/**
 * The names of the allowed differences between two replies to one request, or undefined if the replies must not differ
 * like this. `queued` has the requests that EXEC runs, whose replies are compared one by one.
 */
export function differencesOf(
  request: readonly string[],
  queued: readonly (readonly string[])[],
  redis: string,
  varve: string
): string[] | undefined {
  if (redis === varve) return []
  const whole = differences.find(({ allows }) => allows?.(request, redis, varve) === true)
  if (whole !== undefined) return [whole.name]
  if (request[0] !== 'EXEC') return undefined
  const [theirs, ours] = [itemsOf(redis), itemsOf(varve)]
  if (theirs.length !== queued.length || ours.length !== queued.length) return undefined
  const names: string[] = []
  for (const [i, words] of queued.entries()) {
    const found = differencesOf(words, [], theirs[i] as string, ours[i] as string)
    if (found === undefined) return undefined
    names.push(...found)
  }
  return names
}

/** The reply with one spelling for each score and coordinate. */
export function respelled([name = '']: readonly string[], reply: string): string {
  if (!/^(Z|GEO)/.test(name)) return reply
  return reply.replace(
    /^(,|\$\d+\r\n)(-?\d+(?:\.\d+)?e[-+]\d+|-?\d+\.\d+|-?\d{17,})(?=\r)/gm,
    (whole, head, digits) => {
      // Neither server ends a score with such a zero, so this is a member or a distance.
      if (/\.\d*0$/.test(digits)) return whole
      // Distances have 4 decimal places in both, and the coordinates of varve at most 17.
      if (name.startsWith('GEO') && /\.\d{4}$/.test(digits)) return whole
      const text = name.startsWith('GEO') ? Number(digits).toFixed(17) : String(Number(digits))
      return head === ',' ? `,${text}` : `$${text.length}\r\n${text}`
    }
  )
}

/** The items of an array reply with all their bytes; empty if the reply is not an array. */
export function itemsOf(reply: string): string[] {
  const bytes = Buffer.from(reply, 'latin1')
  const items: string[] = []
  if (!reply.startsWith('*')) return items
  for (let at = bytes.indexOf('\r\n') + 2; at < bytes.length;) {
    const end = endOfReply(bytes, at)
    items.push(bytes.latin1Slice(at, end))
    at = end
  }
  return items
}

/** The cursor in a reply of SCAN, or -1 if there is none. */
const cursorIn = (reply: string): number => Number(/^\*2\r\n\$\d+\r\n(\d+)\r\n/.exec(reply)?.[1] ?? -1)

/**
 * Whether two replies of SCAN fit the same set of keys: at least one scan continues, and a finished scan has returned
 * every key that the other one returned.
 */
function areStepsOfOneWalk(redis: string, varve: string): boolean {
  const [theirs, ours] = [cursorIn(redis), cursorIn(varve)]
  if (theirs < 0 || ours < 0 || theirs + ours === 0) return false
  return (theirs > 0 || tellsAll(redis, varve)) && (ours > 0 || tellsAll(varve, redis))
}

/** Whether `reply` contains every key of `other`. */
function tellsAll(reply: string, other: string): boolean {
  const told = new Set(reply.split('\r\n').slice(4))
  return other
    .split('\r\n')
    .slice(4)
    .every((line) => told.has(line))
}

const sortedLines = (reply: string): string => reply.split('\r\n').sort().join('\n')

function isSameButBytesOfErrors(a: string, b: string): boolean {
  const these = a.split('\r\n')
  const those = b.split('\r\n')
  return these.length === those.length && these.every((line, i) => line === those[i] || isSameError(line, those[i]))
}

const isSameError = (a: string, b = ''): boolean =>
  a.startsWith('-') && Buffer.from(a, 'latin1').toString() === Buffer.from(b, 'latin1').toString()

/** Whether two replies are equal apart from numbers that differ by at most `distanceMax`. */
function isNear(a: string, b: string, distanceMax: number): boolean {
  const these = a.split('\r\n')
  const those = b.split('\r\n')
  return (
    these.length === those.length &&
    these.every((line, i) => {
      const other = those[i] as string
      if (line === other) return true
      if (!/^:\d+$/.test(line) || !/^:\d+$/.test(other)) return false
      return Math.abs(Number(line.slice(1)) - Number(other.slice(1))) <= distanceMax
    })
  )
}
