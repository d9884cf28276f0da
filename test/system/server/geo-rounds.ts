// Random geo commands, valid and invalid, on members that are scattered around one place.
import { itemsOf } from '../../server/core/commands/differences.ts'
import type { Random } from '../../server/support/random.ts'

type Words = string[]

const latitudeMax = 85.05112878
const meters: Readonly<Record<string, number>> = { m: 1, KM: 1_000, ft: 0.3048, mi: 1609.34 }
const oddNumbers = [
  '',
  'x',
  '0',
  '-0',
  '-1',
  '1e30',
  'inf',
  '-inf',
  'nan',
  '180',
  '-180',
  '200.0078125',
  '1e-300',
  '0x10'
]
const oddWords = [
  'ANY',
  'ASC',
  'DESC',
  'NX',
  'XX',
  'CH',
  'km',
  'WITHHASH',
  'FROMMEMBER',
  'BYBOX',
  'BYRADIUS',
  'STOREDIST'
]
/** Scores that GEOADD never gives. */
const oddScores = [
  '-1',
  '-0.5',
  '0.5',
  '-12345678901',
  '9007199254740992',
  '1e17',
  '1e19',
  '1e30',
  '-1e30',
  'inf',
  '-inf'
]

/** A round with more such distances shows a fault in the formula or in the rounding. */
const roundedApartMax = 2
/** A distance in a reply, with its four decimal places. */
const distanceText = /^\$\d+\r\n(\d+\.\d{4})(?=\r)/gm

export class GeoRound {
  readonly #random: Random
  readonly #center: readonly [number, number]
  readonly #degrees: number
  readonly #size: number
  readonly #roundedApart = new Set<string>()

  /** The members lie within `degrees` of a place, which is often at a limit of the map. */
  constructor(random: Random, size: number, degrees: number) {
    this.#random = random
    this.#size = size
    this.#degrees = degrees
    this.#center = [180, latitudeMax].map((max) =>
      random.pick([max, -max, 0, ...this.#times(4, () => max * this.#signed())])
    ) as [number, number]
  }

  start(): Words[] {
    const members = Array.from({ length: this.#size }, (_, i) => [...this.#point(), `m${i}`])
    return [
      ['GEOADD', 'g', ...members.flat()],
      ['ZADD', 'odd', ...oddScores.flatMap((score, i) => [score, `m${i}`])]
    ]
  }

  /** One command, and after one that stores, those that read the result. */
  next(): Words[] {
    const random = this.#random
    const key = random.below(8) > 0 ? 'g' : random.pick(['odd', 'odd', 'missing', 'string', 'stored'])
    const words = random.pick([this.#change, this.#lookUp, this.#search, this.#search]).call(this, key)
    if (random.below(6) === 0 && words[0]?.startsWith('GEO') === true && !isCut(words)) {
      const odd = random.below(3) === 0 ? [] : [random.pick(random.pick([oddNumbers, oddWords]))]
      words.splice(2 + random.below(words.length - 1), random.below(2), ...odd)
    }
    if (isCut(words) && !words.includes('WITHDIST')) return this.next()
    if (mayHaveMirrors(words) && !words.includes('WITHCOORD')) return this.next()
    if (!words.includes('stored')) return [words]
    return [words, ['ZRANGE', 'stored', '0', '-1', 'WITHSCORES'], ['OBJECT', 'ENCODING', 'stored']]
  }

  /** Whether two replies differ only by the rounding of the trigonometric functions, or in the order of ties. */
  areAlike(words: Words, theirs: string, ours: string): boolean {
    if (words[1] === 'stored' && words[0]?.startsWith('Z') === true) return areClose(theirs, ours)
    if (words[0] === 'GEODIST' || words.includes('WITHDIST')) ours = this.#roundedAs(theirs, ours)
    if (mayHaveMirrors(words)) return withoutMirrors(theirs) === withoutMirrors(ours)
    return isCut(words) ? withoutTies(theirs) === withoutTies(ours) : theirs === ours
  }

  /**
   * The sine, cosine and arc sine of V8 and of the C library can differ in the last bit. If a distance lies that close to
   * the middle between two texts, each server writes another. This gives such a distance the text of Redis.
   */
  #roundedAs(theirs: string, ours: string): string {
    const others = theirs.matchAll(distanceText)
    return ours.replace(distanceText, (own, digits: string) => {
      const [other = own, otherDigits = digits] = others.next().value ?? []
      if (Math.round(Math.abs(Number(digits) - Number(otherDigits)) * 10_000) !== 1) return own
      return this.#roundedApart.add(digits).size <= roundedApartMax ? other : own
    })
  }

  #times = <Item>(count: number, make: () => Item): Item[] => Array.from({ length: count }, make)
  #signed = (): number => this.#random.below(2 ** 30) / 2 ** 29 - 1
  #maybe = (...words: Words): Words => (this.#random.below(3) === 0 ? words : [])
  #member = (): string => `m${this.#random.below(this.#random.pick([oddScores.length, this.#size + 3]))}`
  #unit = (): string => this.#random.pick(Object.keys(meters))

  #point(): Words {
    const [longitude, latitude] = this.#center.map((middle) => middle + this.#degrees * this.#signed()) as [
      number,
      number
    ]
    if (this.#random.below(40) === 0) return this.#center.map(String)
    const folded = Math.abs(latitude) > latitudeMax ? Math.sign(latitude) * 2 * latitudeMax - latitude : latitude
    return [String(((longitude + 540) % 360) - 180), String(folded)]
  }

  /** Lengths and their unit. */
  #lengths(count: number): Words {
    const unit = this.#unit()
    const scale = (this.#degrees * 111_000 * this.#random.pick([0.02, 0.1, 0.3, 0.3, 1, 4])) / (meters[unit] as number)
    return [...this.#times(count, () => String(scale * Math.abs(this.#signed()))), unit]
  }

  #change(key: string): Words {
    if (this.#random.below(9) === 0) return ['ZREM', key, this.#member()]
    const members = this.#times(this.#random.pick([1, 1, 7]), () => [...this.#point(), this.#member()])
    const options = [...this.#maybe('NX'), ...this.#maybe('ch'), ...this.#maybe('XX')]
    return ['GEOADD', key === 'missing' || key === 'odd' ? 'g' : key, ...options, ...members.flat()]
  }

  #lookUp(key: string): Words {
    const name = this.#random.pick(['GEOPOS', 'GEOHASH', 'GEODIST', 'ZMSCORE'])
    if (name === 'GEODIST') return [name, key, this.#member(), this.#member(), ...this.#maybe(this.#unit())]
    return [name, key, ...this.#times(this.#random.below(5), this.#member)]
  }

  #search(key: string): Words {
    const random = this.#random
    const count = ['COUNT', String(1 + random.below(random.pick([3, 30, this.#size]))), ...this.#maybe('ANY')]
    const options = [...this.#maybe(random.pick(['ASC', 'desc'])), ...random.pick([[], count])]
    const details = [...this.#maybe('WITHCOORD'), ...random.pick([[], ['WITHDIST']]), ...this.#maybe('WITHHASH')]
    const [isMember, stores] = [random.below(2) === 0, random.below(6) === 0]
    const center = isMember ? [this.#member()] : this.#point()
    if (random.below(3) === 0) {
      const name = `GEORADIUS${isMember ? 'BYMEMBER' : ''}${random.pick(['', '', '_RO'])}`
      const last = stores ? [random.pick(['STORE', 'STOREDIST']), 'stored'] : details
      return [name, key, ...center, ...this.#lengths(1), ...options, ...last]
    }
    const shape = random.below(2) === 0 ? ['BYRADIUS', ...this.#lengths(1)] : ['BYBOX', ...this.#lengths(2)]
    const query = [key, isMember ? 'FROMMEMBER' : 'FROMLONLAT', ...center, ...shape, ...options]
    return stores
      ? ['GEOSEARCHSTORE', 'stored', ...query, ...this.#maybe('STOREDIST')]
      : ['GEOSEARCH', ...query, ...details]
  }
}

/** Redis then sorts only a part of the members, and leaves those with equal distances in an arbitrary order. */
const isCut = (words: Words): boolean => words.includes('COUNT') && !words.includes('ANY')

/** Members can lie equally far east and west of another. The rounding of the C library then decides their order. */
const mayHaveMirrors = (words: Words): boolean =>
  /MEMBER.* (ASC|DESC)\b/i.test(words.join(' ')) && !isCut(words) && !words.some((word) => word.includes('STORE'))

/**
 * Whether stored distances differ only in their last digits, which the C library of Redis rounds worse at times. Members
 * whose distances are that close may change places.
 */
function areClose(theirs: string, ours: string): boolean {
  const [a = [], b = []] = [theirs, ours].map((reply) => reply.split(/\r\n(?:\*2\r\n)?(?:\$\d+\r\n|,)?/).slice(0, -1))
  const isClose = (text = '', other = ''): boolean =>
    text === other || (text.includes('.') && Math.abs(Number(other) / Number(text) - 1) < 1e-12)
  // After the length of the array, each member is followed by its score.
  const scores = new Map(b.flatMap((member, i) => (i % 2 === 1 ? [[member, b[i + 1]] as const] : [])))
  const isAlike = (text: string, i: number): boolean =>
    i % 2 === 1 ? scores.has(text) && isClose(a[i + 1], scores.get(text)) : isClose(text, b[i])
  return a.length === b.length && a.every(isAlike)
}

const partsOf = (reply: string): string[] => [...reply.split('\r\n', 1), ...itemsOf(reply)]

/** Keeps the order of the latitudes, and sorts the members. */
function withoutMirrors(reply: string): string {
  const [head = '', ...items] = partsOf(reply)
  return [head, ...items.map((item) => item.split('\r\n').at(-2)), ...items.toSorted()].join(' ')
}

/** Leaves only the distance of the members that share it with another. */
function withoutTies(reply: string): string {
  const [head = '', ...items] = partsOf(reply)
  const distances = items.map((item) => item.split('\r\n')[4])
  const isTied = (i: number): boolean =>
    distances[i] === distances[i - 1] || distances[i] === (distances[i + 1] ?? distances[i])
  return head + items.map((item, i) => (isTied(i) ? `${distances[i]} ` : item)).join('')
}
