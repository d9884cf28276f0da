// The intended differences between the replies of varve and Redis 7.0: at most 20, each with its reason and an example.
// differential.test.ts sends the examples to both servers and fails if a difference no longer exists.
import { endOfReply } from '../support/raw-client.ts'

export interface Difference {
  readonly name: string
  readonly reason: string
  /** Requests of which the last one gets different replies. */
  readonly example: readonly (readonly string[])[]
  /** Whether two replies are equal apart from this difference. */
  readonly allows?: (request: readonly string[], redis: string, varve: string) => boolean
}

const long = 'k'.repeat(65_536)

const index = '( 0| -?[1-9]\\d{0,17})'
const validBitRange = new RegExp(`^((BITCOUNT|BITPOS [01])(${index}{2}( BIT| BYTE)?)?|BITPOS [01]${index})$`, 'i')

export const differences: readonly Difference[] = [
  {
    name: 'missing commands',
    reason: 'varve has no commands of later versions of Redis, and says why',
    example: [['HTTL', 'absent', 'FIELDS', '1', 'f']]
  },
  {
    name: 'order of keys',
    reason: 'keys are kept in the order of their bytes; a hash table has none',
    example: [
      ['MSET', 'z', '1', 'y', '1', 'x', '1', 'w', '1', 'v', '1', 'u', '1', 't', '1', 's', '1'],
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
    example: [['SCAN', '17']],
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
    name: 'the lowest rank',
    reason: 'LPOS refuses the rank -2^63, whose negation overflows in Redis 7.0',
    example: [['LPOS', 'absent', 'a', 'RANK', '-9223372036854775808']],
    allows: ([name, ...args], _redis, varve) =>
      name === 'LPOS' &&
      / RANK -9223372036854775808/i.test(args.join(' ')) &&
      varve.startsWith('-ERR value is out of range')
  },
  {
    name: 'invalid ranges of bits',
    reason: 'BITCOUNT and BITPOS check their arguments before the key, as Redis does since 7.4',
    example: [['BITCOUNT', 'absent', 'a', 'b']],
    allows: ([name, , ...args], redis, varve) =>
      (name === 'BITCOUNT' || name === 'BITPOS') &&
      !validBitRange.test([name, ...args].join(' ')) &&
      /^(:0|:-1|-WRONGTYPE)/.test(redis) &&
      /^-ERR (syntax error|value is not an integer)/.test(varve)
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
    name: 'the time of a reply',
    reason: 'two servers do not answer in the same millisecond',
    example: [],
    allows: ([name = ''], redis, varve) =>
      ['TTL', 'PTTL', 'EXPIRETIME', 'PEXPIRETIME'].includes(name) && isNear(redis, varve)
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

/** The items of an array reply with all their bytes; empty if the reply is not an array. */
export function itemsOf(reply: string): string[] {
  const bytes = Buffer.from(reply, 'latin1')
  const items: string[] = []
  if (!reply.startsWith('*')) return items
  for (let at = bytes.indexOf('\r\n') + 2; at < bytes.length; ) {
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

/** Whether two replies are equal apart from numbers that differ by less than 5 000. */
function isNear(a: string, b: string): boolean {
  const these = a.split('\r\n')
  const those = b.split('\r\n')
  return (
    these.length === those.length &&
    these.every((line, i) => {
      const other = those[i] as string
      if (line === other) return true
      if (!/^:\d+$/.test(line) || !/^:\d+$/.test(other)) return false
      return Math.abs(Number(line.slice(1)) - Number(other.slice(1))) < 5_000
    })
  )
}
