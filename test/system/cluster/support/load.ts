// Load: 64 clients that send one request at a time and never retry, so the outcome of an unanswered write stays
// unknown. When the leader is lost, each client finds the next one from the replies of the members.
import { setTimeout as sleep } from 'node:timers/promises'
import { type Random, randomOf } from '../../../server/support/random.ts'
import { RawClient, type Request, requestOf } from '../../../server/support/raw-client.ts'
import { isLong } from '../../../support/campaign.ts'
import { History } from './history.ts'

export interface Member {
  readonly id: number
  readonly port: number
}

const clientCount = 64
const registers = 32
/**
 * A paused member sends nothing, so clients give up after a time between this and twice this. It is random, so that
 * they do not all reconnect at once.
 */
const timeoutMsDefault = 2_500
/** `more` rejects if the requested writes are not acknowledged within this time. */
const hungMs = 120_000
/** The pauses of the short form. The long form has none, so that its faults meet the full load. */
const idleMs = 100
const redirectMs = 25

const spaceOf = (round: number): string => `r${round}:`

export class Load {
  readonly history: History
  readonly members: readonly Member[]
  readonly timeoutMs: number
  readonly #seed: number
  #round = 0
  #isEnding = true
  #ignoresReplies = false
  #running: Promise<unknown> = Promise.resolve()
  /** Number of acknowledged writes, and the member that acknowledged the last one. */
  #count = 0
  #lastBy: Member | undefined
  #wake: () => void = () => {}
  #isAwaited = false
  readonly #idle = new Set<() => void>()

  constructor(members: readonly Member[], seed: number, timeoutMs = timeoutMsDefault) {
    this.timeoutMs = timeoutMs
    this.history = new History()
    this.members = members
    this.#seed = seed
  }

  get round(): number {
    return this.#round
  }

  get isEnding(): boolean {
    return this.#isEnding
  }

  get acknowledged(): number {
    return this.#count
  }

  /** The member that acknowledged the last write. It leads, or did at that time. */
  get leader(): Member | undefined {
    return this.#lastBy
  }

  register(i: number): string {
    return `${spaceOf(this.#round)}${i}`
  }

  get registerCount(): number {
    return registers
  }

  /** Starts a round with new registers. */
  begin(): void {
    this.#round++
    this.#isEnding = false
    this.#ignoresReplies = false
    const random = randomOf(this.#seed + this.#round)
    const clients = Array.from({ length: clientCount }, (_, i) => new Client(this, i, randomOf(random.below(2 ** 32))))
    this.#running = Promise.all(clients.map((client) => client.run()))
  }

  /** Resolves when the last request of every client is answered or lost. */
  async end(): Promise<void> {
    this.#isEnding = true
    await this.#running
  }

  /** From now on replies count as lost. */
  ignoreReplies(): void {
    this.#ignoresReplies = true
  }

  get ignoresReplies(): boolean {
    return this.#ignoresReplies
  }

  /** Resolves after this many more acknowledged writes, counting only those of members for which `by` returns true. */
  async more(writes: number, by: (member: Member) => boolean = () => true): Promise<void> {
    let left = writes
    this.#isAwaited = true
    for (const resume of this.#idle) resume()
    this.#idle.clear()
    const hung = setTimeout(() => {
      left = Number.NaN
      this.#wake()
    }, hungMs)
    while (left > 0) {
      const before = this.#count
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
      if (this.#lastBy !== undefined && by(this.#lastBy)) left -= this.#count - before
    }
    clearTimeout(hung)
    this.#isAwaited = false
    if (Number.isNaN(left)) throw new Error(`${writes} writes more did not come in ${hungMs} ms`)
  }

  /** Slows a client down while the test waits for something other than writes, such as the start of a process. */
  async throttle(): Promise<void> {
    if (isLong || this.#isAwaited) return
    await new Promise<void>((resume) => {
      this.#idle.add(resume)
      setTimeout(resume, idleMs)
    })
  }

  acknowledge(member: Member): void {
    this.#count++
    this.#lastBy = member
    this.#wake()
  }
}

class Client {
  readonly #load: Load
  readonly #name: string
  readonly #random: Random
  readonly #timeoutMs: number
  #at: Member
  #connection: RawClient | undefined
  /** The member for additional reads, and the connection to it. */
  readonly #reads: Member
  #reading: RawClient | undefined
  #written = 0

  constructor(load: Load, number: number, random: Random) {
    this.#load = load
    this.#name = `${load.round}:${number}`
    this.#random = random
    this.#timeoutMs = load.timeoutMs + random.below(load.timeoutMs)
    this.#at = load.leader ?? random.pick(load.members)
    this.#reads = load.members[number % load.members.length] as Member
  }

  async run(): Promise<void> {
    for (; !this.#load.isEnding; await this.#load.throttle()) await this.#step()
    this.#connection?.close()
    this.#reading?.close()
  }

  async #step(): Promise<void> {
    const draw = this.#random.below(8)
    if (draw < 2) return this.#readElsewhere()
    if (this.#connection === undefined || this.#connection.isEnded) {
      this.#connection = await RawClient.tryConnect(this.#at)
    }
    const connection = this.#connection
    if (connection === undefined) return this.#turnTo(undefined)
    if (draw < 3) return this.#read(connection)
    await this.#write(connection, draw < 6)
  }

  async #readElsewhere(): Promise<void> {
    if (this.#reading === undefined || this.#reading.isEnded) {
      this.#reading = await RawClient.tryConnect(this.#reads)
    }
    if (this.#reading !== undefined) await this.#read(this.#reading)
  }

  async #read(connection: RawClient): Promise<void> {
    const { history } = this.#load
    const key = this.#load.register(this.#random.below(this.#load.registerCount))
    const calledAt = performance.now()
    const reply = await this.#ask(connection, requestOf('GET', key))
    if (reply === undefined || reply.startsWith('-')) history.counts.refused++
    else history.read(key, numberOf(reply), calledAt, performance.now())
  }

  async #write(connection: RawClient, isRegister: boolean): Promise<void> {
    const { history } = this.#load
    const member = this.#at
    const value = history.nextValue()
    const key = isRegister
      ? this.#load.register(this.#random.below(this.#load.registerCount))
      : `once:${this.#name}:${++this.#written}`
    const calledAt = performance.now()
    const reply = await this.#ask(connection, requestOf('SET', key, String(value)))
    const at = performance.now()
    if (reply === '+OK\r\n') {
      history.counts.writes++
      if (isRegister) history.wrote(key, value, calledAt, at)
      else history.acknowledged.push(key)
      this.#load.acknowledge(member)
    } else if (reply === undefined) {
      history.counts.unknown++
      if (isRegister) history.wrote(key, value, calledAt, undefined)
      await this.#turnTo(undefined)
    } else {
      // A refused write was not executed and must never be read, so it is not part of the history.
      history.counts.refused++
      await this.#turnTo(reply)
    }
  }

  async #ask(connection: RawClient, request: Request): Promise<string | undefined> {
    const reply = await connection.tryAsk(request, this.#timeoutMs)
    return this.#load.ignoresReplies ? undefined : reply
  }

  /** Switches to the member that the reply names, else to the next one. */
  async #turnTo(reply: string | undefined): Promise<void> {
    const { members } = this.#load
    const port = Number(/127\.0\.0\.1:(\d+)/.exec(reply ?? '')?.[1])
    const next = members[(members.indexOf(this.#at) + 1) % members.length] as Member
    this.#connection?.close()
    this.#connection = undefined
    this.#at = members.find((member) => member.port === port) ?? next
    if (!isLong) await sleep(redirectMs)
  }
}

/** The number in a reply to GET; null if the key does not exist. */
export function numberOf(reply: string): number | null {
  return reply.startsWith('$-1') || reply.startsWith('_') ? null : Number(reply.slice(reply.indexOf('\n') + 1))
}
