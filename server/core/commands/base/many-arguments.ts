// For commands that have `serve`, and do something for each of any number of arguments. No execution counts their work
// or holds their replies.
import { setImmediate } from 'node:timers/promises'
import { type Pausing, runSteps, type Steps } from '../../../../lib/internal/base.ts'
import { HeldItems } from '../../../base/protocol/held-items.ts'
import { errorReply, type Reply } from '../../../base/protocol/reply.ts'
import { requestSetting } from '../../../base/protocol/request.ts'
import type { Caller } from './caller.ts'

export type { Pausing }

export const argumentsInSlice = 512
const tooLarge = errorReply(`the reply is too large; divide the request, or raise ${requestSetting}`, 'TOO_LARGE')

/** Lets other clients be served at each pause. Without one, the reply comes at once. */
export function withPauses(steps: Steps<Reply | Promise<Reply>>): Reply | Promise<Reply> {
  const first = steps.next()
  return first.done === true ? first.value : (runSteps(steps, setImmediate, undefined, first) as Promise<Reply>)
}

/** Visits the arguments until a visit returns false. Returns whether none did. */
export function* eachArgument<Item>(all: readonly Item[], visit: (one: Item, i: number) => unknown): Pausing<boolean> {
  for (let i = 0; i < all.length; i++) {
    if (i > 0 && i % argumentsInSlice === 0) yield
    if (visit(all[i] as Item, i) === false) return false
  }
  return true
}

/** The arguments in lower case that are among the known words. */
export function* knownWords(args: readonly Buffer[], isKnown: (word: string) => boolean): Pausing<Set<string>> {
  const words = new Set<string>()
  yield* eachArgument(args, (bytes) => {
    const word = bytes.toString('latin1', 0, 64).toLowerCase()
    if (isKnown(word)) words.add(word)
  })
  return words
}

/** An array with items for each argument. As objects, many would fill the heap, so they are encoded at once. */
export function* arrayForEach<Bytes extends Uint8Array>(
  caller: Caller,
  args: readonly Bytes[],
  itemsOf: (argument: Bytes, i: number) => readonly Reply[]
): Pausing<Reply> {
  const items = new HeldItems(args.length > argumentsInSlice ? caller.version : undefined)
  const isWhole = yield* eachArgument(args, (argument, i) => {
    for (const item of itemsOf(argument, i)) items.add(item)
    return items.bytes <= caller.heldBytesMax
  })
  return isWhole ? items.end('array') : tooLarge
}
