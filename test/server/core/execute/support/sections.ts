// checkSections: if two requests of a short pipeline read and write the same key, no request of another client comes between
// them. It leaves out the pipelines that have one of the manual's exceptions anywhere.
import { acceptsCount, keysOf } from '../../../../../server/base/protocol/description.ts'
import { encode, type Words } from './client.ts'
import { commandsOfTest } from './commands.ts'
import { describe, isBlocking, type RequestStep, type Step } from './order.ts'
import type { Answered } from './together.ts'
import type { Trace } from './trace.ts'
import { Violation } from './violation.ts'

const commands = commandsOfTest(false)
const chunkBytes = 16 * 2 ** 10
/** With this much work, and this many requests, a pipeline stays within a short attempt. */
const shortMax = { units: 2_400, requests: 32 }
/** The work of a command such as SUNIONSTORE for each element of its result. */
const storedUnits = 5

function callOf([name = '', ...rest]: Words) {
  const named = commands.get(name)
  const command = named?.subcommands?.get(rest[0] ?? '') ?? named
  const args = rest.map((word) => Buffer.from(word))
  const keys = command !== undefined && acceptsCount(command, args) ? keysOf(command, args).map(String) : []
  return { command, keys }
}

function isException(words: Words): boolean {
  const { command, keys } = callOf(words)
  if (/^(SELECT|WATCH|SWAPDB|VARVE\.ONCE|TEST\.FAIL)/.test(words[0] ?? '') || isBlocking(words)) return true
  const isKeyless = command?.flags.includes('read') === true && keys.length === 0 && words[0] !== 'TEST.MARK'
  return isKeyless || command?.needsStoredState === true
}

function isShort({ id, requests, replies, percent }: Answered, trace: Trace): boolean {
  const all = requests.map(({ words }) => words)
  const text = all.map((words) => words.join(' ')).join(' ')
  const stored = all.reduce(
    (sum, [name], i) => sum + ((name?.endsWith('STORE') && Number(String(replies[i]).slice(1))) || 0),
    0
  )
  const work = [...text.matchAll(/TEST\.WORK\S* \S+ (\d+) (\d+)/g)].reduce(
    (sum, [, before, after]) => sum + Number(before) + Number(after),
    storedUnits * stored
  )
  if (percent < 100 || all.map(encode).join('').length >= chunkBytes) return false
  if (all.length > shortMax.requests || work > shortMax.units || all.some(isException)) return false
  // Some requests are long because of their data, or throw.
  const isSliced = trace.attempts.some(({ owner, batch }) => owner === id && batch.snapshotTick !== undefined)
  return !isSliced && !replies.some((reply) => /^-(NOPERM|ERR failure)/.test(String(reply)))
}

/** The requests of a step: its own, or those of its transaction. */
function requestsOf({ pipeline: { requests }, index }: RequestStep): Words[] {
  const isExec = requests[index]?.words[0] === 'EXEC'
  const start = isExec ? requests.findLastIndex(({ words }, at) => at < index && words[0] === 'MULTI') : index
  return requests.slice(start, index + 1).map(({ words }) => words)
}

function conflict(one: RequestStep, other: RequestStep): boolean {
  return requestsOf(one).some((first) =>
    requestsOf(other).some((second) => {
      const calls = [callOf(first), callOf(second)] as const
      const writes = calls.some(({ command }) => command?.flags.includes('write'))
      const reads = [first, second].some((words) => words[0] !== 'SET' || words.length !== 3)
      return writes && reads && calls[0].keys.some((key) => calls[1].keys.includes(key))
    })
  )
}

/** Returns the number of pairs that it has checked. */
export function checkSections(answered: readonly Answered[], steps: readonly Step[], trace: Trace): number {
  const taken = steps.filter(({ kind }) => kind !== 'sent' && kind !== 'own' && kind !== 'unblocked') as RequestStep[]
  let pairs = 0
  for (const pipeline of answered.filter((one) => isShort(one, trace))) {
    const own = taken.filter((step) => step.pipeline === pipeline)
    const woken = trace.attempts.filter(({ readyKey }) => readyKey !== undefined)
    for (const [i, first] of own.entries()) {
      for (const last of own.slice(i + 1).filter((step) => conflict(first, step))) {
        // As in Redis, a blocked client is served right after the write that wakes it.
        if (woken.some(({ tick }) => tick > (own[0] as RequestStep).place && tick < last.place)) continue
        pairs++
        const between = taken
          .slice(taken.indexOf(first), taken.indexOf(last))
          .find((step) => step.pipeline !== pipeline)
        if (between === undefined) continue
        const [outer, inner, end] = [first, between, last].map((step) => describe(step.pipeline, step.index))
        throw new Violation('a short pipeline is atomic', `The server has taken ${inner} between ${outer} and ${end}.`)
      }
    }
  }
  return pairs
}
