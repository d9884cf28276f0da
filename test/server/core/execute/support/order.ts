// orderOf: the order in which the server has taken the requests of a round. It matches each connection's requests with
// its final attempts, and so checks that each took effect once and in its turn.
//
// Some requests get no place. Those that use no data, such as SELECT or a refused one, can run at any time between their
// neighbours. A plain GET leaves no trace on the fast path, so the reference looks for a moment between its neighbours
// at which the key has the value of its reply.
import { acceptsCount, keysOf } from '../../../../../server/base/protocol/description.ts'
import { commands } from '../../../../../server/core/commands/table.ts'
import { isError, isNil, type Value, type Words } from './client.ts'
import type { Plan, Request } from './plan.ts'
import { scripts } from './templates.ts'
import type { Answered } from './together.ts'
import type { Attempt, Trace } from './trace.ts'
import { shown, Violation } from './violation.ts'

/**
 * - `sent`: the pipeline is sent, so none of its requests comes earlier.
 * - `write`: a request that has run in a batch, before which all woken waiters have to be served.
 * - `other`: any other request.
 * - `waits`, `served`, `unblocked`: a blocking request has found nothing, got an element, or was ended by the test.
 */
export type StepKind = 'sent' | 'write' | 'other' | 'waits' | 'served' | 'unblocked'

export interface RequestStep {
  readonly kind: StepKind
  readonly place: number
  readonly pipeline: Answered
  readonly index: number
  readonly readyKey?: string | undefined
}

export type Step = RequestStep | { readonly kind: 'own'; readonly place: number; readonly name: string }

export const isBlocking = ([name = '']: Words): boolean => commands.get(name)?.blocking !== undefined

export function describe({ connection, requests }: Answered, index: number): string {
  const words = requests[index]?.words.map((word) =>
    scripts.includes(word) ? `<script ${scripts.indexOf(word)}>` : word
  )
  return `request ${index} of connection ${connection} (${shown(words?.join(' '))})`
}

const innerOf = (words: Words): Words => (words[0] === 'VARVE.ONCE' ? words.slice(4) : words)

export function orderOf(answered: readonly Answered[], trace: Trace, plan: Plan): Step[] {
  const steps: Step[] = answered.flatMap((pipeline) => {
    const isTracking = plan.connections[pipeline.connection]?.tracking !== undefined
    return new Matching(pipeline, trace, !isTracking).steps()
  })
  checkCloses(steps as RequestStep[])
  for (const attempt of trace.attempts)
    if (typeof attempt.owner === 'string' && attempt.isFinal)
      steps.push({ kind: 'own', place: trace.placeOf(attempt), name: attempt.owner })
  return steps.sort((one, other) => one.place - other.place)
}

/** The keys that a request names for writing, or the requests of its transaction. */
function writtenKeysOf({ pipeline: { requests, replies }, index }: RequestStep): string[] {
  if (isError(replies[index])) return []
  const isExec = requests[index]?.words[0] === 'EXEC'
  const start = isExec ? requests.findLastIndex(({ words }, at) => at < index && words[0] === 'MULTI') : index
  return requests.slice(start, index + 1).flatMap(({ words }) => {
    const [name = '', ...rest] = innerOf(words)
    const [command, args] = [commands.get(name), rest.map((word) => Buffer.from(word))]
    const writes = command !== undefined && (name === 'EVAL' || command.flags.includes('write'))
    return writes && acceptsCount(command, args) ? keysOf(command, args).map(String) : []
  })
}

/** A write that is sent after the close of a connection follows that connection's writes of its keys. */
function checkCloses(steps: readonly RequestStep[]): void {
  const taken = steps.filter(({ kind }) => kind === 'write' || kind === 'other')
  for (const old of taken.filter(({ pipeline }) => pipeline.closes)) {
    const keys = writtenKeysOf(old)
    const early = taken.find(
      (step) =>
        step.pipeline.sentTick > old.pipeline.closedTick &&
        step.place < old.place &&
        writtenKeysOf(step).some((key) => keys.includes(key))
    )
    if (early === undefined) continue
    const sentence = `${describe(early.pipeline, early.index)} has overtaken ${describe(old.pipeline, old.index)}.`
    throw new Violation('a closed connection is not overtaken', sentence)
  }
}

class Matching {
  readonly #pipeline: Answered
  readonly #trace: Trace
  /** Its plain GETs may take the fast path, so the attempts of all its GETs are ignored. */
  readonly #ignoresGets: boolean
  readonly #attempts: readonly Attempt[]
  /** The final attempts that are not matched yet. */
  readonly #finals: Attempt[]
  readonly #spans: Trace['spans']
  readonly #steps: RequestStep[]
  #isWatching = false

  constructor(pipeline: Answered, trace: Trace, ignoresGets: boolean) {
    this.#pipeline = pipeline
    this.#trace = trace
    this.#ignoresGets = ignoresGets
    this.#attempts = trace.attempts.filter(
      ({ owner, text }) => owner === pipeline.id && !(ignoresGets && text.startsWith('GET '))
    )
    this.#finals = this.#attempts.filter(({ isFinal }) => isFinal)
    this.#spans = trace.spans.filter(({ owner }) => owner === pipeline.id)
    this.#steps = [{ kind: 'sent', place: pipeline.sentTick, pipeline, index: 0 }]
  }

  steps(): RequestStep[] {
    const { requests, replies, connection } = this.#pipeline
    if (replies.length > requests.length) this.#fail(`Connection ${connection} has more replies than requests.`)
    for (let index = 0; index < requests.length; index++) {
      const { words, isRepeat } = requests[index] as Request
      if (words[0] === 'MULTI') index = this.#matchTransaction(index)
      else if (words[0] === 'WATCH') this.#matchWatch(index)
      else if (isRepeat !== true && this.#runs(words)) this.#matchRequest(index, innerOf(words))
    }
    const [extra] = this.#finals
    if (extra !== undefined) this.#fail(`${shown(extra.text)} of connection ${connection} took effect out of turn.`)
    return this.#steps
  }

  #runs([name]: Words): boolean {
    return name !== 'SELECT' && name !== 'PUBLISH' && !(name === 'GET' && this.#ignoresGets)
  }

  #matchRequest(index: number, words: Words): void {
    const reply = this.#pipeline.replies[index] as Value
    const attempt = this.#take(words)
    const setPlace = words[0] === 'SET' && reply === '+OK' ? this.#trace.placeOfSet(words) : undefined
    if (attempt !== undefined && isBlocking(words)) this.#matchBlocking(index, attempt)
    else if (attempt !== undefined) this.#addAttempt(index, attempt)
    else if (setPlace !== undefined) this.#add('other', setPlace, index)
    else this.#matchFailure(index, words, words === this.#pipeline.requests[index]?.words ? reply : unwrapped(reply))
  }

  /** A request that was refused has no attempt. One that has thrown has words that no other request has. */
  #matchFailure(index: number, words: Words, reply: Value): void {
    if (!isError(reply))
      this.#fail(
        `The reply to ${describe(this.#pipeline, index)} is ${shown(reply)}, but it took no effect in its turn.`
      )
    const text = words.join(' ')
    const last = this.#attempts.findLast((attempt) => attempt.text === text)
    if (last !== undefined) this.#add('other', this.#trace.placeOf(last), index)
  }

  #matchBlocking(index: number, first: Attempt): void {
    let last = first
    while (this.#finals[0]?.readyKey !== undefined) last = this.#finals.shift() as Attempt
    const unblockTick = isNil(this.#pipeline.replies[index]) ? this.#pipeline.unblockTicks.get(index) : undefined
    if (last === first && unblockTick === undefined) this.#addAttempt(index, first)
    else {
      this.#add('waits', this.#trace.placeOf(first), index)
      if (unblockTick === undefined) this.#add('served', this.#trace.placeOf(last), index, last.readyKey)
      else this.#add('unblocked', unblockTick, index)
    }
  }

  /** WATCH begins at some moment while it is served. The first one justifies an abort best, and the last a success. */
  #matchWatch(index: number): void {
    const { requests, replies } = this.#pipeline
    const span = isError(replies[index]) ? undefined : this.#spans.shift()
    this.#isWatching ||= span !== undefined
    const exec = requests.findIndex(({ words }, at) => at > index && words[0] === 'EXEC')
    if (span !== undefined) this.#add('other', isNil(replies[exec]) ? span.first : span.last, index)
  }

  /** Returns the index of EXEC. */
  #matchTransaction(multi: number): number {
    const { requests, replies } = this.#pipeline
    const exec = requests.findIndex(({ words }, at) => at > multi && words[0] === 'EXEC')
    const queued = requests.slice(multi + 1, exec).map(({ words }) => words)
    const reply = replies[exec] as Value
    const span = this.#isWatching ? this.#spans.shift() : undefined
    this.#isWatching = false
    // No command runs for an aborted one. A watched key that has changed stays so, until the latest possible moment.
    if (isNil(reply) && span !== undefined) this.#add('other', span.last, exec)
    else if (typeof reply === 'string') this.#matchFailure(exec, queued[0] as Words, reply)
    else {
      const attempts = queued.filter((words) => this.#runs(words)).map((words) => this.#take(words))
      if (attempts.some((attempt) => attempt === undefined || attempt.batch !== attempts[0]?.batch))
        this.#fail(`The commands of ${describe(this.#pipeline, exec)} did not take effect once and together.`)
      this.#addAttempt(exec, attempts[0] as Attempt)
    }
    return exec
  }

  #take(words: Words): Attempt | undefined {
    return this.#finals[0]?.text === words.join(' ') ? this.#finals.shift() : undefined
  }

  #addAttempt(index: number, attempt: Attempt): void {
    const [name = ''] = innerOf(this.#pipeline.requests[index]?.words ?? [])
    const isWrite = /^(EXEC|EVAL|TEST\.WORK)$/.test(name) || commands.get(name)?.flags.includes('write') === true
    const isInBatch = isWrite && (attempt.batch.snapshotTick === undefined || attempt.hasCommitted)
    this.#add(isInBatch ? 'write' : 'other', this.#trace.placeOf(attempt), index)
  }

  #add(kind: StepKind, place: number, index: number, readyKey?: string): void {
    const pipeline = this.#pipeline
    if (place < (this.#steps.at(-1) as RequestStep).place)
      this.#fail(`The server has taken ${describe(pipeline, index)} before an earlier one, or on an older state.`)
    this.#steps.push({ kind, place, pipeline, index, readyKey })
  }

  #fail(sentence: string): never {
    throw new Violation('a request takes effect once, in the order of its connection', sentence)
  }
}

/** The reply of a write of a client session is the only item of a list. */
const unwrapped = (reply: Value): Value => (typeof reply === 'string' ? reply : (reply[1] as Value))
