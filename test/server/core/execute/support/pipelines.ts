// Pipelines: draws the rounds of a plan. In a round, the connections send their pipelines at nearly the same time, and
// to the same few keys. A pipeline is made of *phrases*, such as a run of one command or a transaction.
import { type Random, randomOf } from '../../../support/random.ts'
import type { Words } from './client.ts'
import type { Prepared } from './host.ts'
import { isBlocking } from './order.ts'
import {
  chance,
  type Feature,
  fillOf,
  keysOf,
  type Pipeline,
  type Plan,
  type Request,
  type Round,
  sizes
} from './plan.ts'
import { type Kind, Requests, type Subject } from './requests.ts'
import { blockingTemplates, templatesOf } from './templates.ts'

interface Session {
  readonly id: string
  number: number
  floor: number
}

type Phrase = readonly (Words | Request)[]

export class Pipelines {
  readonly #plan: Plan
  readonly #random: Random
  readonly #requests: Requests
  readonly #sessions: readonly Session[]
  readonly #cursor: string
  /** The keys of the round. */
  #subjects: Subject[] = []

  constructor(plan: Plan, { sessionIds, cursor }: Prepared) {
    this.#cursor = cursor
    this.#plan = plan
    this.#random = randomOf(plan.seed ^ 0x5bd1e995)
    this.#requests = new Requests(this.#random, plan)
    this.#sessions = sessionIds.map((id) => ({ id, number: 0, floor: 1 }))
  }

  nextRound(): Round {
    const random = this.#random
    const { types, connections, databases } = this.#plan
    this.#subjects = Array.from({ length: 1 + random.below(3) }, () => {
      const type = random.pick(types)
      return { type, key: random.pick(keysOf(type)) }
    })
    const hasWaiters = this.#has('waiters', 60)
    if (hasWaiters)
      this.#subjects.push(
        ...keysOf('queue')
          .slice(0, 2)
          .map((key) => ({ type: 'queue', key }) as const)
      )
    // Many connections begin with the same command on the same key.
    const lead = hasWaiters ? (this.#subjects.at(-2) as Subject) : this.#subject()
    const template = random.pick(templatesOf[lead.type][hasWaiters ? 'writes' : this.#kind()])
    const leadPercent = random.pick([0, 50, 100])
    const longOne = chance(random, 25) ? random.below(connections.length) : undefined
    const length = random.pick([1, 3, 8, 16])
    const pipelines = connections.map((_, i): Pipeline => {
      this.#requests.beginPipeline()
      const isLong = i === longOne
      if (hasWaiters && !isLong && chance(random, i === 0 ? 80 : 35))
        return this.#pipeline(i, [this.#blocking()], random.below(length))
      const runLength = isLong && chance(random, 60) ? 65 + random.below(80) : 1 + random.below(3)
      const first = isLong || chance(random, leadPercent) ? this.#run(lead, template, runLength) : []
      return this.#pipeline(i, first, isLong ? 70 : 1 + random.below(length))
    })
    const evictions = Array.from({ length: this.#has('eviction') ? 2 : 0 }, (_, i) => ({
      name: `eviction ${i}`,
      database: random.pick(databases),
      keys: [...new Set([this.#subject().key, random.pick(keysOf(random.pick(types)))])]
    }))
    const names = ['removal', ...evictions.map(({ name }) => name)]
    return {
      pipelines,
      coldPercent: this.#has('cold keys') || this.#has('slow reads') ? random.pick([0, 10, 40, 100]) : 0,
      readTurnsMax: this.#has('slow reads') ? 30 : 3,
      evictions,
      releases: new Map(names.map((name) => [name, 1 + random.below(connections.length)]))
    }
  }

  #pipeline(connection: number, first: Phrase, lengthMin: number): Pipeline {
    const random = this.#random
    const phrase = [...first]
    while (phrase.length < lengthMin) phrase.push(...this.#phrase(this.#sessions[connection] as Session))
    const requests = phrase.map((one) => ('words' in one ? one : { words: one }))
    // A close ends a wait without a reply, and tracking with the connection.
    const mayClose =
      this.#plan.connections[connection]?.tracking === undefined && !requests.some(({ words }) => isBlocking(words))
    const closes = mayClose && this.#has('closes', 35)
    return {
      connection,
      requests,
      closes,
      turn: chance(random, this.#has('closes') && !closes ? 30 : 75) ? 0 : random.below(5),
      percent: chance(random, 90) ? 100 : random.below(100)
    }
  }

  #phrase(session: Session): Phrase {
    const random = this.#random
    const [subject, kind] = [this.#subject(), this.#kind()]
    if (session.id !== '' && chance(random, 40)) return this.#inSession(session)
    if (subject.type === 'queue' && chance(random, 25)) return [this.#blocking()]
    if (this.#has('transactions', 12)) return this.#transaction()
    if (this.#has('notifications', 4)) return [this.#requests.exactly('PUBLISH plain U', subject)]
    if (this.#has('cursors', 10)) return [this.#script(subject, kind, true)]
    if (this.#has('databases', 8)) return [['SELECT', String(random.pick(this.#plan.databases))]]
    if (this.#has('databases', 3)) return [this.#ofWholeDatabase()]
    if (chance(random, 25)) return this.#run(subject, this.#requests.template(subject, kind), 2 + random.below(8))
    if (chance(random, 15)) return this.#onOneMember(subject)
    if (chance(random, 8)) return this.#recreation(subject)
    if (chance(random, 20)) return this.#section(subject)
    return [this.#single(subject, kind)]
  }

  #single(subject: Subject, kind: Kind): Words {
    if (this.#has('failures', 12)) return this.#requests.failing(subject, kind)
    if (this.#has('long requests', 12)) return this.#requests.working(subject, kind, chance(this.#random, 40))
    if (this.#has('scripts', 20)) return this.#script(subject, kind, true)
    return this.#requests.any(subject, kind)
  }

  /** One command, mostly on one key. A request that throws may interrupt it. */
  #run(subject: Subject, template: string, length: number): Phrase {
    const kind = templatesOf[subject.type].reads.includes(template) ? 'reads' : 'writes'
    const otherPercent = this.#random.pick([0, 0, 50])
    return Array.from({ length }, (_, i) => {
      if (i > 0 && this.#has('failures', 5)) return this.#requests.failing(subject, kind)
      const isOther = i > 0 && chance(this.#random, otherPercent)
      const key = isOther ? this.#random.pick(keysOf(subject.type)) : subject.key
      return this.#requests.from(template, { ...subject, key })
    })
  }

  #onOneMember(subject: Subject): Phrase {
    const same = { ...subject, member: this.#requests.member() }
    return Array.from({ length: 3 + this.#random.below(4) }, () =>
      this.#requests.from(this.#random.pick(templatesOf[subject.type][this.#kind()]), same)
    )
  }

  /** Reads and writes one key, with requests for other keys between, which may be cold. */
  #section(subject: Subject): Phrase {
    const random = this.#random
    const other = (): Subject => ({ type: subject.type, key: random.pick(keysOf(subject.type)) })
    const between = Array.from({ length: random.below(3) }, () => this.#single(other(), this.#kind()))
    const pair = [this.#requests.any(subject, 'reads'), this.#requests.any(subject, 'writes')]
    const [first, last] = chance(random, 50) ? pair : pair.reverse()
    return [first as Words, ...between, last as Words]
  }

  /** Changes a key, removes it in one of several ways, and creates it again. */
  #recreation(subject: Subject): Phrase {
    const random = this.#random
    const write = (): Words => this.#requests.from(random.pick(templatesOf[subject.type].writes), subject)
    const removal = random.pick(['DEL K', 'RENAME K K2', 'PEXPIRE K 0', 'SET K U'])
    const fill = chance(random, 50) ? fillOf(subject.type, subject.key, random.pick(sizes)) : undefined
    const removals = (removal === 'SET K U' ? [removal, 'DEL K'] : [removal]).map((template) =>
      this.#requests.exactly(template, subject)
    )
    return [write(), ...removals, fill ?? write(), write()]
  }

  #blocking(): Words {
    const subject = this.#random.pick(this.#subjects.filter(({ type }) => type === 'queue'))
    return this.#requests.exactly(this.#random.pick(blockingTemplates), subject)
  }

  #ofWholeDatabase(): Words {
    return this.#requests.exactly(chance(this.#random, 75) ? 'SWAPDB D D' : 'FLUSHDB', this.#subject())
  }

  #script(subject: Subject, kind: Kind, mayThrow: boolean): Words {
    const calls = Array.from({ length: 1 + this.#random.below(5) }, (): Words => {
      const [one, own] = [this.#subject(), kind === 'reads' ? kind : this.#kind()]
      if (mayThrow && this.#has('failures', 6)) return this.#requests.failing(one, own)
      if (this.#has('long requests', 1)) return this.#requests.working(one, own, true)
      if (this.#has('databases', 8)) return this.#requests.exactly('SELECT D', one)
      if (this.#has('cursors', 25)) return ['SCAN', this.#cursor]
      if (kind === 'writes' && this.#has('notifications', 20)) return this.#requests.exactly('PUBLISH news U', one)
      return this.#requests.any(one, own)
    })
    return this.#requests.script(calls, kind, subject)
  }

  #transaction(): Phrase {
    const random = this.#random
    const watched = this.#subject()
    const watch = chance(random, 50) ? [['WATCH', watched.key], this.#requests.any(watched, this.#kind())] : []
    const queued = Array.from({ length: 1 + random.below(5) }, (): Words => {
      const subject = this.#subject()
      if (this.#has('databases', 4)) return this.#requests.exactly('SELECT D', subject)
      if (this.#has('databases', 3)) return this.#ofWholeDatabase()
      if (this.#has('notifications', 25)) return this.#requests.exactly('PUBLISH news U', subject)
      return this.#single(subject, this.#kind())
    })
    return [...watch, ['MULTI'], ['TEST.MARK', this.#requests.serial()], ...queued, ['EXEC']]
  }

  #inSession(session: Session): Phrase {
    const random = this.#random
    return Array.from({ length: 1 + random.below(5) }).flatMap((): Phrase => {
      const subject = this.#subject()
      const head = ['VARVE.ONCE', session.id, String(++session.number), String(session.floor)]
      if (this.#has('failures', 10)) {
        // The session has no record of a write that throws, so the client gives it up.
        session.floor = session.number + 1
        return [[...head, ...this.#requests.failing(subject, 'writes')]]
      }
      const inner = this.#has('scripts', 15)
        ? this.#script(subject, 'writes', false)
        : this.#has('long requests', 10)
          ? this.#requests.working(subject, 'writes', chance(random, 40))
          : this.#requests.any(subject, 'writes')
      const words = [...head, ...inner]
      return chance(random, 20) ? [words, { words, isRepeat: true }] : [words]
    })
  }

  #subject(): Subject {
    return this.#random.pick(this.#subjects)
  }

  #kind(): Kind {
    return chance(this.#random, 65) ? 'writes' : 'reads'
  }

  #has(feature: Feature, percent = 100): boolean {
    return this.#plan.features.has(feature) && chance(this.#random, percent)
  }
}
