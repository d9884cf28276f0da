// Query: the arguments of the GEOSEARCH and GEORADIUS commands. They are checked in the order of Redis, which decides the
// error for a request with several faults.
import { repeat, type StoredSortedSet } from '../../../../lib/internal/collections.ts'
import { type Arguments, argument } from '../../../base/protocol/description.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { refuse } from '../base/arguments.ts'
import { syntaxError } from '../base/expiry.ts'
import type { Steps } from '../base/keyspace.ts'
import { unknownOption } from '../base/refused-options.ts'
import type { Extent } from './area.ts'
import type { Direction } from './finder.ts'
import { type Point, pointOf } from './grid.ts'
import { boxAt, circleAt, pointAt } from './values.ts'

export interface Syntax {
  readonly name: string
  /** What follows the key: a position or a member, and then a radius; or only options. */
  readonly center: 'point' | 'member' | 'option'
  /** `first`: the destination is the first argument. `option`: it may follow STORE or STOREDIST. */
  readonly stores?: 'first' | 'option'
}

export const sourceAt = ({ stores }: Syntax): number => (stores === 'first' ? 1 : 0)
export const optionsAt = (syntax: Syntax): number =>
  sourceAt(syntax) + { point: 5, member: 4, option: 1 }[syntax.center]

export class Query {
  /** Once it is parsed, both are known unless the set is empty. */
  center: Point | undefined
  extent: Extent | undefined
  direction: Direction | undefined
  count = Number.POSITIVE_INFINITY
  /** The search ends with the first `count` matches. */
  takesAny = false
  withDistance = false
  withScore = false
  withPoint = false
  destination: Buffer | undefined
  storesDistance = false
  readonly #syntax: Syntax
  readonly #args: Arguments
  readonly #set: StoredSortedSet
  #from: 'FROMMEMBER' | 'FROMLONLAT' | undefined

  constructor(syntax: Syntax, args: Arguments, set: StoredSortedSet) {
    this.#syntax = syntax
    this.#args = args
    this.#set = set
  }

  get hasDetails(): boolean {
    return this.withDistance || this.withScore || this.withPoint
  }

  *parse(): Steps<void> {
    const [args, { name, center, stores }] = [this.#args, this.#syntax]
    const reader = new ArgumentReader(args, optionsAt(this.#syntax))
    if (stores === 'first') this.destination = argument(args, 0)
    if (center !== 'option')
      this.center = center === 'point' ? pointAt(args, 1) : this.#pointOfMember(argument(args, 1))
    if (this.center !== undefined) this.extent = circleAt(args, reader.at - 2)
    yield* repeat(this.#set.store, () => {
      if (!reader.isAtEnd) this.#parseOption(reader)
      this.#set.store.spend(1)
      return !reader.isAtEnd
    })
    if (this.destination !== undefined && this.hasDetails) {
      const storing = stores === 'first' ? name : 'STORE option in GEORADIUS'
      refuse(`${storing} is not compatible with WITHDIST, WITHHASH and WITHCOORD options`)
    }
    if (center === 'option' && this.#from === undefined)
      refuse(`exactly one of FROMMEMBER or FROMLONLAT can be specified for ${name}`)
    if (center === 'option' && this.extent === undefined)
      refuse(`exactly one of BYRADIUS and BYBOX can be specified for ${name}`)
    if (this.takesAny && !Number.isFinite(this.count)) refuse('the ANY argument requires COUNT argument')
    if (Number.isFinite(this.count) && !this.takesAny) this.direction ??= 1
  }

  #parseOption(reader: ArgumentReader): void {
    const { center, stores } = this.#syntax
    const word = reader.option()
    if (word === 'WITHDIST') this.withDistance = true
    else if (word === 'WITHHASH') this.withScore = true
    else if (word === 'WITHCOORD') this.withPoint = true
    else if (word === 'ANY') this.takesAny = true
    else if (word === 'ASC' || word === 'DESC') this.direction = word === 'ASC' ? 1 : -1
    else if (word === 'STOREDIST' && stores === 'first') this.storesDistance = true
    else if (word === 'COUNT') {
      this.count = reader.integer()
      if (this.count <= 0) refuse('COUNT must be > 0')
    } else if ((word === 'STORE' || word === 'STOREDIST') && stores === 'option') {
      this.destination = reader.bytes()
      this.storesDistance = word === 'STOREDIST'
    } else if (center === 'option') this.#parseArea(word, reader)
    else refuse(syntaxError)
  }

  #parseArea(word: string, reader: ArgumentReader): void {
    const valueCount = areaValueCounts.get(word)
    if (valueCount === undefined || valueCount > reader.left) refuse(unknownOption('GEOSEARCH', word))
    const values = reader.list(valueCount)
    if (word === 'FROMMEMBER' || word === 'FROMLONLAT') {
      if ((this.#from ?? word) !== word) refuse(syntaxError)
      this.center = word === 'FROMMEMBER' ? this.#pointOfMember(argument(values, 0)) : pointAt(values, 0)
      this.#from = word
    } else {
      if (this.extent?.isBox === (word !== 'BYBOX')) refuse(syntaxError)
      this.extent = word === 'BYBOX' ? boxAt(values, 0) : circleAt(values, 0)
    }
  }

  #pointOfMember(member: Buffer): Point | undefined {
    if (this.#set.size === 0) return undefined
    return pointOf(this.#set.scoreOf(member) ?? refuse('could not decode requested zset member'))
  }
}

const areaValueCounts: ReadonlyMap<string, number> = new Map(
  Object.entries({ FROMMEMBER: 1, FROMLONLAT: 2, BYRADIUS: 2, BYBOX: 3 })
)
