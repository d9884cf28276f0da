// The pops that wait for an element. Each is a plain pop and a timeout in seconds, as in Redis.
import { type CollectionType, typeOf } from '../../../../lib/internal/collections.ts'
import { type Arguments, argument } from '../../../base/protocol/description.ts'
import { isNil, missingArray, type Reply } from '../../../base/protocol/reply.ts'
import type { Entry } from '../../store/store.ts'
import { refuse } from './arguments.ts'
import type { Command } from './command.ts'
import { isSteps, type Keyspace, type ReplyOrSteps, type Steps } from './keyspace.ts'
import { smallNumberOf } from './number.ts'
import { strtod, textBytesMax } from './strtod.ts'

/** In milliseconds, and infinite for 0. Returns the text of the error if it is invalid. */
function timeoutOf(bytes: Buffer): number | string {
  const seconds = smallNumberOf(bytes) ?? (bytes.length < textBytesMax ? strtod(bytes.toString('latin1')) : undefined)
  if (seconds === undefined) return 'timeout is not a float or out of range'
  const ms = Math.ceil(seconds * 1_000)
  if (ms > 2 ** 63) return 'timeout is out of range'
  if (ms < 0) return 'timeout is negative'
  return ms === 0 ? Number.POSITIVE_INFINITY : ms
}

const secondsOf = (ms: number): Buffer => Buffer.from(Number.isFinite(ms) ? String(Math.max(1, ms) / 1_000) : '0')

export interface Pop {
  readonly keys: readonly Buffer[]
  /** Pops from the first of the keys that has an element. Replies with nil if none has. */
  run(db: Keyspace, keys: readonly Buffer[]): ReplyOrSteps
}

/** The function of a command that does not wait. */
export const atOnce =
  (popOf: (args: Arguments) => Pop) =>
  (db: Keyspace, args: Arguments): ReplyOrSteps => {
    const { keys, run } = popOf(args)
    return run(db, keys)
  }

/** The members of a command that waits for a collection. `timeoutAt` is 0 for the first argument and -1 for the last. */
export function blockingPop(
  type: CollectionType,
  timeoutAt: 0 | -1,
  popOf: (others: Arguments) => Pop
): Pick<Command, 'run' | 'blocking'> {
  const timeoutIn = (args: Arguments) => timeoutOf(argument(args, timeoutAt === 0 ? 0 : args.length - 1))
  return {
    blocking: {
      timeoutOf: (args) => {
        const timeout = timeoutIn(args)
        return typeof timeout === 'string' ? undefined : timeout
      },
      withTimeout: (args, ms) => args.with(timeoutAt, secondsOf(ms)),
      timeoutReply: missingArray
    },
    run: (db, args) => {
      const { keys, run } = popOf(timeoutAt === 0 ? args.slice(1) : args.slice(0, -1))
      const timeout = timeoutIn(args)
      if (typeof timeout === 'string') refuse(timeout)
      const { readyKey } = db
      const orWait = (reply: Reply): Reply =>
        isNil(reply) ? db.waitFor({ keys, queues: keys.map(() => type) }, reply) : reply
      if (readyKey !== undefined && !holds(db, readyKey, type)) return orWait(missingArray)
      const tried = readyKey === undefined ? keys.filter((key) => !db.mustWait(key, type)) : [readyKey]
      const outcome = tried.length === 0 ? missingArray : run(db, tried)
      return isSteps(outcome) ? then(outcome, orWait) : orWait(outcome)
    }
  }
}

/** A key of another type does not end a wait. The entry may be a long string, so its value is read last. */
export function holds(db: Keyspace, key: Buffer, type: CollectionType): boolean {
  return db.getAny(key, false)?.isTyped === true && typeOf(db.getAny(key) as Entry) === type
}

function* then(steps: Steps<Reply>, next: (reply: Reply) => Reply): Steps<Reply> {
  return next(yield* steps)
}
