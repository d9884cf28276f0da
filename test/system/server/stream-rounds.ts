// Random commands for streams, valid and invalid, whose replies are the same on varve and Redis apart from times.
import type { Random } from '../../server/support/random.ts'

type Words = string[]

const highest = '18446744073709551615'
/** Idle times are multiples of this, so that the time which a test takes makes no difference. */
const ageMs = 10_000_000
const oddWords = [
  '',
  '-',
  '+',
  '$',
  '>',
  '*',
  '0',
  '-1',
  '0-0',
  '(',
  '(-',
  '1-',
  '1-2-3',
  '1.5',
  'x',
  '~',
  '=',
  '007',
  '5-*'
]
const oddIds = [`(${highest}-${highest}`, '(0-0', `${highest}0`, `1-${highest}`, ' 3', '+3', '3--1']
const optionWords = [
  'COUNT',
  'IDLE',
  'MAXLEN',
  'MINID',
  'LIMIT',
  'STREAMS',
  'GROUP',
  'NOACK',
  'FORCE',
  'FULL',
  'MKSTREAM'
]

export class StreamRound {
  readonly #random: Random
  /** Ids grow, so most commands concern those shortly below this millisecond. */
  #ms = 1
  readonly #span: number
  readonly #padding: string

  /** `span`: about the length of the streams. `padding` makes values and names so much longer. */
  constructor(random: Random, span: number, padding: number) {
    this.#random = random
    this.#span = span
    this.#padding = 'p'.repeat(padding)
  }

  next(): Words {
    const random = this.#random
    const makers = [
      this.#add,
      this.#add,
      this.#add,
      this.#remove,
      this.#read,
      this.#manage,
      this.#consume,
      this.#consume
    ]
    const words = random
      .pick([...makers, this.#claim, this.#describe])
      .call(this, random.below(8) === 0 ? this.#anyKey() : 'x0')
    if (random.below(12) > 0) return words
    const odd = random.pick(random.pick([oddWords, oddWords, oddIds, optionWords]))
    const at = 2 + random.below(words.length - 1)
    words.splice(at, random.below(2), ...(random.below(3) === 0 ? [] : [odd]))
    return isRepeatable(words) ? words : this.next()
  }

  /** Reads everything that the streams hold. */
  contents(): Words[] {
    return ['x0', 'x1'].map((key) => ['XINFO', 'STREAM', key, 'FULL', 'COUNT', '0'])
  }

  #anyKey = (): string => this.#random.pick(['x1', 'x1', 'x1', 'missing', 'string'])
  #number = (max: number): string => String(this.#random.below(max))
  #maybe = (...words: Words): Words => (this.#random.below(3) === 0 ? words : [])
  #name = (prefix: string, count: number): string =>
    `${this.#random.pick(['', this.#padding])}${prefix}${this.#number(count)}`
  #group = (): string => (this.#random.below(4) === 0 ? this.#name('g', 2) : 'g0')
  #ids = (): Words =>
    Array.from({ length: 1 + this.#random.below(this.#random.pick([1, 1, 8, 8, this.#span / 4])) }, this.#id)
  #policy = (): Words => this.#random.pick([[], ['KEEPREF'], ['DELREF'], ['ACKED']])
  #removal = (ids: Words): Words => [...this.#policy(), 'IDS', String(ids.length), ...ids]
  #bound = (end: string): string => this.#random.pick([end, this.#id(), `(${this.#id()}`])
  #idle = (): string => this.#random.pick(['0', '0', String(ageMs / 2), String(1.5 * ageMs)])

  #id = (): string =>
    `${Math.max(0, this.#ms - this.#random.below(this.#span))}${this.#random.pick(['', '-0', '-0', '-1'])}`

  #trim(): Words {
    const keep = this.#span / 2 + this.#random.below(this.#span)
    const [word, threshold] = this.#random.pick([
      ['MAXLEN', keep] as const,
      ['MINID', Math.max(0, this.#ms - keep)] as const
    ])
    // Where MAXLEN with ACKED stops depends on the nodes of Redis.
    const policy = this.#policy().filter((one) => one !== 'ACKED' || word === 'MINID')
    return [word, ...this.#maybe('='), String(threshold), ...policy]
  }

  #add(key: string): Words {
    const random = this.#random
    const id = random.pick([`${++this.#ms}`, `${this.#ms}-0`, `${this.#ms - 1}-*`, `${this.#ms}-*`])
    const fields = Array.from({ length: 2 + 2 * random.below(3) }, () => this.#name('f', 100))
    return ['XADD', key, ...this.#maybe('NOMKSTREAM'), ...(random.below(9) === 0 ? this.#trim() : []), id, ...fields]
  }

  #remove(key: string): Words {
    const rare = [
      ['XTRIM', key, 'MAXLEN', this.#number(2)],
      ['DEL', 'x1'],
      ['COPY', 'x0', 'x1', 'REPLACE'],
      ['RENAME', 'x1', 'x0'],
      [
        'XSETID',
        key,
        this.#id(),
        ...this.#maybe('ENTRIESADDED', this.#number(2 * this.#ms)),
        ...this.#maybe('MAXDELETEDID', this.#id())
      ],
      ['XSETID', key, `${this.#ms}-5`, ...this.#maybe('ENTRIESADDED', this.#number(2 * this.#ms))]
    ]
    if (this.#random.below(this.#span) < 4) return this.#random.pick(rare)
    return this.#random.pick([
      ['XDEL', key, this.#id()],
      ['XDELEX', key, ...this.#removal(this.#ids().slice(0, 6))],
      ['XACKDEL', key, this.#group(), ...this.#removal(this.#ids())],
      ['XTRIM', key, ...this.#trim()],
      ['XLEN', key]
    ])
  }

  #read(key: string): Words {
    const count = this.#random.below(9) === 0 ? [] : ['COUNT', this.#number(12)]
    const keys = [key, ...this.#maybe(this.#anyKey())]
    return this.#random.pick([
      ['XRANGE', key, this.#bound('-'), this.#bound('+'), ...count],
      ['XREVRANGE', key, this.#bound('+'), this.#bound('-'), ...count],
      ['XREAD', ...count, 'STREAMS', ...keys, ...keys.map(() => this.#random.pick(['$', '+', this.#id(), this.#id()]))]
    ])
  }

  #manage(key: string): Words {
    const start = [this.#random.pick(['$', '0', this.#id()]), ...this.#maybe('ENTRIESREAD', this.#number(this.#ms))]
    const rare = [
      ['XGROUP', 'DESTROY', key, this.#group()],
      ['XGROUP', 'SETID', key, this.#group(), ...start],
      ['XGROUP', 'DELCONSUMER', key, this.#group(), this.#name('c', 3)]
    ]
    if (this.#random.below(this.#span) < 4) return this.#random.pick(rare)
    return this.#random.pick([
      ['XGROUP', 'CREATE', key, this.#group(), ...start, ...this.#maybe('MKSTREAM')],
      ['XGROUP', 'CREATECONSUMER', key, this.#group(), this.#name('c', 9)]
    ])
  }

  #consume(key: string): Words {
    if (this.#random.below(3) === 0) return ['XACK', key, this.#group(), ...this.#ids()]
    const keys = [key, ...(this.#random.below(6) === 0 ? [this.#anyKey()] : [])]
    const options = [
      ...(this.#random.below(20) === 0 ? [] : ['COUNT', `${1 + this.#random.below(4)}`]),
      ...(this.#random.below(9) === 0 ? ['NOACK'] : [])
    ]
    const ids = keys.map(() => this.#random.pick(['>', '>', '>', '0', this.#id()]))
    return ['XREADGROUP', 'GROUP', this.#group(), this.#name('c', 3), ...options, 'STREAMS', ...keys, ...ids]
  }

  #claim(key: string): Words {
    // With COUNT, the choice would depend on which deliveries share a millisecond.
    if (this.#random.below(10) === 0)
      return ['XREADGROUP', 'GROUP', this.#group(), this.#name('c', 4), 'CLAIM', this.#idle(), 'STREAMS', key, '>']
    const start = [key, this.#group(), this.#name('c', 4), this.#idle()]
    if (this.#random.below(2) === 0)
      return [
        'XAUTOCLAIM',
        ...start,
        this.#bound('-'),
        'COUNT',
        this.#number(this.#random.pick([5, 5, 60])),
        ...this.#maybe('JUSTID')
      ]
    const options = [
      ['IDLE', String(ageMs * this.#random.below(3))],
      ['RETRYCOUNT', this.#number(9)],
      ['FORCE'],
      ['JUSTID']
    ]
    const last = this.#random.below(20) === 0 ? ['LASTID', this.#id()] : []
    return ['XCLAIM', ...start, ...this.#ids(), ...options.flatMap((option) => this.#maybe(...option)), ...last]
  }

  #describe(key: string): Words {
    const range = [this.#bound('-'), this.#bound('+'), this.#number(12), ...this.#maybe(this.#name('c', 4))]
    return this.#random.pick([
      ['XPENDING', key, this.#group()],
      ['XPENDING', key, this.#group(), ...this.#maybe('IDLE', this.#idle()), ...range],
      ['XINFO', 'STREAM', key, ...this.#maybe('FULL', ...this.#maybe('COUNT', this.#number(4)))],
      ['XINFO', 'GROUPS', key],
      ['XINFO', 'CONSUMERS', key, this.#group()],
      this.#random.pick([
        ['TYPE', key],
        ['OBJECT', 'ENCODING', key]
      ])
    ])
  }
}

/** Creates the consumer of a read or claim before it, because only Redis creates one that gets no entry. */
export function withConsumer(words: Words): Words[] {
  const [name = '', key = '', group = '', consumer = ''] = words
  if (name !== 'XREADGROUP' && !name.endsWith('CLAIM')) return [words]
  const keys = name === 'XREADGROUP' ? words.filter((word) => /^(x\d|missing)$/.test(word)) : [key]
  return [...keys.map((one) => ['XGROUP', 'CREATECONSUMER', one, group, consumer]), words]
}

/** Commands on thousands of ids, which run in slices and change whole pages. */
export function bulkCommands(): Words[] {
  const ids = (count: number, idAt: (i: number) => number) => Array.from({ length: count }, (_, i) => idAt(i)).join(' ')
  return [
    ...Array.from({ length: 6_000 }, (_, i) => `XADD x0 ${i + 1} f ${i}`),
    'XGROUP CREATE x0 g 0',
    'XREADGROUP GROUP g a STREAMS x0 >',
    `XDEL x0 ${ids(300, (i) => 19 * i)} ${ids(300, (i) => 700 + i)}`,
    'XREADGROUP GROUP g a COUNT 2500 STREAMS x0 0',
    'XAUTOCLAIM x0 g b 0 100 COUNT 5500 JUSTID',
    `XCLAIM x0 g c 0 ${ids(700, (i) => 10 * ((i * 37) % 601))}`,
    'COPY x0 x1',
    'XGROUP DELCONSUMER x0 g b',
    `XACK x1 g ${ids(5_000, (i) => 5_500 - i)}`,
    ...['x0', 'x1'].flatMap((key) => [`XTRIM ${key} MAXLEN 9`, `XINFO STREAM ${key} FULL COUNT 0`])
  ].map((line) => line.split(' '))
}

/** Whether a changed command neither depends on the clock nor on the nodes of Redis. */
function isRepeatable(words: Words): boolean {
  const [name] = words
  const isIdle = (word = '0'): boolean => !/^[1-9]\d{0,5}$/.test(word)
  if (words.includes('ACKED') && words.includes('MAXLEN')) return false
  if (name === 'XADD' || name === 'XTRIM') return !words.includes('*') && !words.includes('~')
  const idleAt = words.flatMap((word, i) => (word === 'IDLE' || word === 'CLAIM' ? [i + 1] : []))
  return [...idleAt, ...(name?.endsWith('CLAIM') === true ? [4] : [])].every((at) => isIdle(words[at]))
}

/** varve lacks the fields for IDMP and XNACK, and keeps one time for a consumer. */
const otherFields = /\$\d+\r\n(idmp-\w+|[pi]ids-\w+|nacked-count|inactive|active-time|radix-tree-\w+)\r\n.*\r\n/g

/** A reply without those fields, and with its times rounded. */
export function comparable(words: Words, reply: string): string {
  const ages = (ms: number): string => `${Math.abs(Math.round(ms / ageMs))} ages`
  const withAges = (): string => reply.replace(/:(\d+)(?=\r\n:)/g, (_, ms) => ages(Number(ms)))
  if (words[0] === 'XPENDING') return withAges()
  if (words.includes('CLAIM'))
    return withAges()
      .split(/(?=\*4\r\n\$\d+\r\n\d)/)
      .sort()
      .join('')
  if (words[0] !== 'XINFO') return reply
  return (
    reply
      .replace(otherFields, '')
      .replace(/(?<=[*%])\d+(?=\r\n\$\d\r\n(length|name)\r)/g, '')
      // Only Redis reports a negative lag, after ENTRIESREAD or ENTRIESADDED was set wrongly.
      .replace(/(?<=\nlag\r\n:)-\d+/g, '0')
      .replace(/(?<=\nidle\r\n):(\d+)/g, (_, ms) => ages(Number(ms)))
      .replace(/:(\d{13})(?=\r)/g, (_, time) => ages(Date.now() - Number(time)))
  )
}

/**
 * Like Redis 7.0, varve accepts an id of XSETID below one that was deleted. It also accepts any repetition of the
 * options of XGROUP, whose number of words Redis limits.
 */
export const isRefusedOnlyByRedis = (words: readonly string[], reply: string): boolean =>
  reply.includes('current max_deleted_entry_id') ||
  (words[0] === 'XGROUP' && words.length > (words[1] === 'CREATE' ? 8 : 7) && reply.includes('wrong number'))
