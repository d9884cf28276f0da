// Runs a Lua script. Its calls pass through `admit` and `execute` like the requests of its user, so a new command works
// in scripts without code here. A short attempt runs on this thread. A long one runs on the worker thread, unless its
// compiled form can run in steps. A long transaction chooses for each of its scripts, because a call from the worker
// thread costs two switches of threads. A long section (long-sections.ts) runs only short scripts.

import { CacheMiss, checkHeap } from '../../../lib/internal/base.ts'
import { type Arguments, acceptsCount, keysOf, spellingOf, wordOf } from '../../base/protocol/description.ts'
import { errorReply, integerReply, ok, type Reply, sizeOf } from '../../base/protocol/reply.ts'
import type { Access } from '../auth/access.ts'
import { isRefusal, refusalOf } from '../auth/permission.ts'
import type { AdmittedRequest } from '../commands/base/command.ts'
import { isSteps, type ReplyOrSteps, type Steps } from '../commands/base/keyspace.ts'
import { recordDenial } from '../commands/connection/denials.ts'
import type { Script } from '../lua/cache.ts'
import { type CommandName, Exhausted, GivenUp, type HostRequest, type Invocation } from '../lua/host.ts'
import type { SizeLimit } from '../lua/limits.ts'
import { ScriptCounts } from '../services/statistics/script-counts.ts'
import { needsLock, tooLong } from '../store/signals.ts'
import { StoreError } from '../store/store.ts'
import { admit, admitKnown, admitsCalls, commandOf, type KnownCall, knownCallOf, type ScriptOrigin } from './admit.ts'
import { type DatabaseView, execute } from './database-view.ts'
import { retrying, shortUnitsMax } from './execution.ts'
import { type Popped, withNextKeys } from './next-ids.ts'
import { noCluster, ScriptSlots } from './slots.ts'

const logLevels = ['debug', 'debug', 'info', 'warn'] as const
const logBytesMax = 4_096
const sliceMs = 2
const shortBytesMax = 2 ** 20
/** The work of one call besides that of its command. */
const callUnits = { short: 1, long: 5 }
/**
 * A script of a long transaction begins again after each read from disk. After this many attempts it moves to the worker.
 */
const shortAttemptsMax = 8
/** Makes `retrying` undo an attempt, and lets the event loop serve other clients. */
const needsWorker = new CacheMiss(async () => {}, true)
/** Makes the job, or `retrying`, undo an attempt and make another one. */
const needsRepeat = new CacheMiss(async () => {})

/**
 * The number of times in a row that a script has done too much work for a short attempt, and has written. From
 * `longStreakMin` on it begins under the write lock, which spares it two attempts. A run with less work ends the streak.
 */
const longStreaks = new WeakMap<Script, number>()
const longStreakMin = 2

export function runScript(outer: DatabaseView, invocation: Invocation, isReadOnly: boolean): ReplyOrSteps {
  const bytes = bytesOf(invocation.keys) + bytesOf(invocation.args)
  const { received } = outer.caller.server.scripts.lua.limits
  if (bytes > received.bytesMax) return received.refusal
  if (invocation.script.flags?.includes('no-cluster') === true) {
    if (outer.ownership !== undefined) return noCluster
    outer.execution.usedSlots?.note('noCluster', invocation.keys)
  }
  const { mode, isSection } = outer.execution
  if (isSection) {
    if (bytes > shortBytesMax) throw tooLong
    return outer.execution.briefly(() => runShort(new Calls(outer, invocation, isReadOnly), invocation))
  }
  if (mode !== 'locked' && mode !== 'dry-run' && outer.within === undefined && !isReadOnly) {
    if ((longStreaks.get(invocation.script) ?? 0) >= longStreakMin) throw mode === 'short' ? tooLong : needsLock
  }
  if (mode === 'short') {
    if (bytes > shortBytesMax) throw tooLong
    // To compile a script adds it to the cache, where the requests before it must not find it.
    if (outer.execution.isDryRun && (invocation.script.library ?? invocation.script).bytecode === undefined)
      throw tooLong
    return runShort(new Calls(outer, invocation, isReadOnly), invocation)
  }
  if (outer.within === 'transaction' && bytes <= shortBytesMax) return runOnEither(outer, invocation, isReadOnly)
  return runLong(new Calls(outer, invocation, isReadOnly), invocation)
}

function runOnEither(outer: DatabaseView, invocation: Invocation, isReadOnly: boolean): Steps<Reply> {
  const { execution } = outer
  let attemptsLeft = shortAttemptsMax
  return retrying(outer, () => {
    const calls = new Calls(outer, invocation, isReadOnly)
    if (attemptsLeft-- <= 0) return runLong(calls, invocation)
    try {
      return execution.briefly(() => runShort(calls, invocation))
    } catch (error) {
      if (error !== tooLong) throw error
      attemptsLeft = 0
      throw needsWorker
    }
  })
}

function runShort(calls: Calls, invocation: Invocation): Reply {
  const { execution, caller } = calls.db
  const { lua } = caller.server.scripts
  const workBefore = lua.work
  let popped: Popped | undefined
  calls.admitOnce()
  try {
    const result = lua.run(caller.user, invocation, (request) => {
      const outcome = calls.answer(request)
      const reply = isSteps(outcome) ? execution.finish(outcome) : outcome
      calls.count(reply)
      if (calls.last?.command.popsLast !== undefined) popped = { request: calls.last, reply }
      execution.units += callUnits.short
      if (execution.isSliceOver) execution.endSlice()
      return reply
    })
    longStreaks.delete(invocation.script)
    return calls.ended(result)
  } catch (error) {
    if (error instanceof GivenUp) throw needsRepeat
    const key = calls.last?.args[0]
    if (error instanceof CacheMiss && popped !== undefined && key !== undefined)
      throw withNextKeys(error, calls.db, key, popped)
    throw error instanceof Exhausted ? tooLong : error
  } finally {
    execution.units += Math.ceil(lua.work - workBefore)
  }
}

function* runLong(calls: Calls, invocation: Invocation): Steps<Reply> {
  const { execution, caller } = calls.db
  const start = execution.workspace.writes.length
  const { effects, received } = caller.server.scripts.lua.limits
  const unitsBefore = execution.totalUnits
  const streak = longStreaks.get(invocation.script) ?? 0
  if (execution.mode === 'locked') longStreaks.delete(invocation.script)
  const script = caller.server.scripts.lua.runLong(caller.user, invocation)
  try {
    for (let step = script.next(), sliceEndMs = performance.now() + sliceMs; ;) {
      const request = step.value
      let reply: Reply | undefined
      if (step.done === true) {
        // The replies of a transaction's scripts wait in memory together.
        execution.bytes += sizeOf([step.value])
        checkSize(execution.bytes, effects)
        if (
          execution.mode === 'locked' &&
          execution.hasWritten &&
          execution.totalUnits - unitsBefore > 2 * shortUnitsMax
        )
          longStreaks.set(invocation.script, streak + 1)
        return calls.ended(step.value)
      }
      if (request instanceof Promise) yield request
      else {
        reply = yield* retrying(calls.db, () => calls.answer(request as HostRequest))
        calls.count(reply)
        execution.compact(start)
        checkSize(execution.bytes, effects)
        execution.units += callUnits.long
        // Only the clock shows how long this thread has waited for the worker.
        if (execution.isSliceOver || performance.now() > sliceEndMs) {
          checkHeap('script', execution.bytes)
          yield
          sliceEndMs = performance.now() + sliceMs
        }
      }
      step = script.next(reply !== undefined && sizeOf([reply]) > received.bytesMax ? received.refusal : reply)
    }
  } catch (error) {
    throw error instanceof GivenUp ? needsRepeat : error
  } finally {
    script.return(ok)
  }
}

function checkSize(bytes: number, { bytesMax, message }: SizeLimit): void {
  if (bytes > bytesMax) throw new StoreError('TOO_LARGE', message)
}

const bytesOf = (words: readonly Buffer[]): number => words.reduce((sum, { length }) => sum + length + 64, 0)

/** The calls of one running script. */
class Calls implements ScriptOrigin {
  /** SELECT changes its database for the rest of the script only. */
  readonly db: DatabaseView
  readonly isReadOnly: boolean
  /** The command that is running, or has just run. */
  last: AdmittedRequest | undefined
  readonly #allowsOom: boolean
  readonly #slots: ScriptSlots | undefined
  readonly #counts = new ScriptCounts()
  /** The rights for the whole run, if `admitOnce` has found that nothing else can refuse a call. */
  #access: Access | undefined

  constructor(outer: DatabaseView, invocation: Invocation, isReadOnly: boolean) {
    this.#slots = outer.ownership && new ScriptSlots(outer.ownership, invocation)
    this.db = outer.forScript()
    this.isReadOnly = this.db.isReadOnly = isReadOnly
    this.#allowsOom = invocation.script.flags?.includes('allow-oom') === true
    // The script may start again, and its calls must count once.
    const { statistics } = outer.caller.server
    const counts = this.#counts
    this.db.afterWrite(() => statistics.calledByScript(counts))
  }

  /** Only for a synchronous run. Between the steps of a long one, the user and the quota may change. */
  admitOnce(): void {
    const { caller } = this.db
    if (admitsCalls(caller)) this.#access = caller.access
  }

  /** Counts the command that has just run, if there is one. */
  count(reply: Reply): void {
    if (this.last !== undefined) this.#counts.ran(this.last.command, reply)
  }

  ended(reply: Reply): Reply {
    this.#counts.ended(reply)
    return reply
  }

  get passesQuota(): boolean {
    return this.#allowsOom || this.db.execution.hasWritten
  }

  answer(request: HostRequest): ReplyOrSteps {
    this.last = undefined
    if (request.type === 'log') return this.#log(request)
    const { db } = this
    const { name, args } = request
    if (request.type === 'check') return this.#check(wordOf(name.buffer), args)
    const known = name.meaning as KnownCall | undefined
    const admitted = (known && this.#access && admitKnown(known, args, this.#access, this)) ?? this.#admit(name, args)
    const refusal = admitted.reply ?? this.#slots?.refusalOf(keysOf(admitted.command, args))
    if (refusal !== undefined) return this.#refuse(admitted, refusal)
    this.last = admitted
    db.version = request.version
    return execute(db, admitted)
  }

  #admit(word: CommandName, args: Arguments): AdmittedRequest {
    const { name, spelt } = spellingOf(word.buffer)
    const admitted = admit({ name, spelt, args }, this.db.caller, this)
    word.meaning ??= knownCallOf(admitted)
    return admitted
  }

  #refuse({ command }: AdmittedRequest, reply: Reply): Reply {
    const { db } = this
    this.#counts.refused(command.name, reply)
    // The script may start again, and its refusal must count once.
    if (isRefusal(reply)) db.afterWrite(() => recordDenial(db.caller, reply.denial, 'lua'), reply.denial.object.length)
    return reply
  }

  #check(name: string, args: Arguments): Reply {
    const { caller } = this.db
    const command = commandOf(name, args, caller)
    if (command === undefined) return errorReply('Invalid command passed to redis.acl_check_cmd()')
    if (!acceptsCount(command, args)) return errorReply('Wrong number of args for redis.acl_check_cmd()')
    return integerReply(refusalOf(caller.access, command, args) === undefined ? 1 : 0)
  }

  #log({ level, message }: Extract<HostRequest, { type: 'log' }>): Reply {
    const { server, user } = this.db.caller
    const text = Buffer.from(message.slice(0, logBytesMax), 'latin1').toString()
    this.db.afterWrite(() => server.scripts.log({ level: logLevels[level] ?? 'warn', user, text }), text.length)
    return ok
  }
}
