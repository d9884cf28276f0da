// Requests: draws single requests from the templates. They use few keys and members, so that they meet often.
import type { Random } from '../../../support/random.ts'
import type { Words } from './client.ts'
import { chance, keysOf, type Plan, roundMs } from './plan.ts'
import { ofAnyType, ofDatabases, ofExpiry, ofFieldExpiry, scripts, type Type, templatesOf } from './templates.ts'

export type Kind = 'writes' | 'reads'

export interface Subject {
  readonly type: Type
  readonly key: string
  /** If it is set, each M of a template is this member. */
  readonly member?: string
}

export class Requests {
  readonly #random: Random
  readonly #plan: Plan
  #serial = 0
  readonly #copies = new Set<string>()

  constructor(random: Random, plan: Plan) {
    this.#random = random
    this.#plan = plan
  }

  /** A number that no other request has, and that no increment of an earlier one reaches. */
  serial(): string {
    return `${++this.#serial}000000`
  }

  member(): string {
    return `m${this.#random.below(chance(this.#random, 70) ? 4 : 160)}`
  }

  beginPipeline(): void {
    this.#copies.clear()
  }

  template({ type }: Subject, kind: Kind): string {
    const random = this.#random
    const { features } = this.#plan
    if (chance(random, 12)) return random.pick(ofAnyType[kind])
    if (features.has('expiry') && chance(random, 15))
      return random.pick((type === 'hash' && chance(random, 70) ? ofFieldExpiry : ofExpiry)[kind])
    if (features.has('databases') && kind === 'writes' && chance(random, 8)) return random.pick(ofDatabases)
    return random.pick(templatesOf[type][kind])
  }

  /** The words of a template. Now and then they lack arguments, or have the key of another type. */
  from(template: string, subject: Subject): Words {
    const random = this.#random
    const key = chance(random, 3) ? random.pick(keysOf(random.pick(this.#plan.types))) : subject.key
    const words = this.exactly(template, { ...subject, key })
    return chance(random, 2) ? words.slice(0, 1 + random.below(2)) : words
  }

  exactly(template: string, subject: Subject): Words {
    const words = template.split(' ').flatMap((word) => this.#wordsFor(word, subject))
    if (!this.#plan.features.has('indexes') || !/^(COPY|MOVE) /.test(template)) return words
    // The unique index may refuse these, and a request that fails is recognized by its words.
    const isNew = !this.#copies.has(words.join(' '))
    this.#copies.add(words.join(' '))
    return isNew ? words : ['DEL', subject.key]
  }

  any(subject: Subject, kind: Kind): Words {
    return this.from(this.template(subject, kind), subject)
  }

  /** A request that throws after its command has run. */
  failing(subject: Subject, kind: Kind): Words {
    return this.#around(kind === 'reads' ? 'TEST.FAIL_RO' : 'TEST.FAIL', [this.serial()], subject, kind)
  }

  /** A request that uses up the work of a job or batch, or with `isLong` is too long for a short attempt. */
  working(subject: Subject, kind: Kind, isLong: boolean): Words {
    const units = String(isLong ? 6_000 : this.#random.pick([300, 900, 1_500]))
    const spent = chance(this.#random, 50) ? [units, '0'] : ['0', units]
    return this.#around(kind === 'reads' ? 'TEST.WORK_RO' : 'TEST.WORK', spent, subject, kind)
  }

  script(calls: readonly Words[], kind: Kind, { key }: Subject): Words {
    const args = calls.flatMap((words) => [String(words.length), ...words])
    return [kind === 'reads' ? 'EVAL_RO' : 'EVAL', this.#random.pick(scripts), '1', key, this.serial(), ...args]
  }

  #around(name: string, args: Words, subject: Subject, kind: Kind): Words {
    const onOneKey = templatesOf[subject.type][kind].filter((template) => /^\w+ K( (?!.*K2)|$)/.test(template))
    const [inner = '', key = '', ...rest] = this.exactly(this.#random.pick(onOneKey), subject)
    return [name, key, ...args, inner, ...rest]
  }

  #wordsFor(word: string, subject: Subject): Words {
    const random = this.#random
    const times = (count: number, ...words: Words): Words =>
      Array.from({ length: count }, () => words.flatMap((one) => this.#wordsFor(one, { type, key }))).flat()
    const { type, key } = subject
    switch (word) {
      case 'K':
        return [key]
      case 'K2':
        return [random.pick(keysOf(type))]
      case 'KS':
        return times(9, 'K2')
      case 'D':
        return [String(random.pick(this.#plan.databases))]
      case 'M':
        return [subject.member ?? this.member()]
      case 'MS':
        return times(10, 'M')
      case 'MVS':
        return times(10, 'M', 'V')
      case 'NMS':
        return times(10, 'N', 'M')
      case 'N':
        return [String(random.below(9))]
      case 'V':
        return [chance(random, 4) ? 'long '.repeat(random.pick([20, 500])) : String(random.below(1_000))]
      case 'U':
        return [this.serial()]
      case 'T':
        return [String(roundMs * random.pick([0.5, 0.5, 1.5, 50]))]
      case 'E':
        return [`email${random.below(3)}`]
      case 'C':
        return [`city${random.below(2)}`]
      case 'J':
        return [`{"email":"email${random.below(3)}","city":"city${random.below(2)}","serial":${this.serial()}}`]
      default:
        return [word]
    }
  }
}
