// Redis's conversions between replies and Lua values.

import { numberText } from '../../base/protocol/number-text.ts'
import {
  type ErrorCode,
  integerReply,
  latin1Value,
  missing,
  ok,
  type Reply,
  sizeOf,
  valueReply
} from '../../base/protocol/reply.ts'
import { encodeResp } from '../../base/protocol/resp-encoder.ts'
import type { Version } from './host.ts'
import { int64Of } from './numbers.ts'
import { isTable, type Reference, type Slot, type Stack, types, type Value } from './stack.ts'

const depthMax = 1_000

/** Pushes the value that `redis.call` returns for the reply of a command. Returns whether it is an error. */
export function pushReply(stack: Stack, reply: Reply, version: Version): boolean {
  stack.burn(10)
  if (reply.kind === 'value') stack.pushBytes(reply.value)
  else if (reply.kind === 'integer') stack.push(Number(reply.value))
  else if (reply.kind === 'ok') stack.pushTagged('ok', 'OK')
  else if (reply.kind === 'missing') stack.push(version === 2 ? false : undefined)
  else return pushOther(stack, reply, version)
  return false
}

function pushOther(stack: Stack, reply: Reply, version: Version): boolean {
  if (reply.kind === 'array' || (version === 2 && (reply.kind === 'set' || reply.kind === 'map'))) {
    const items = reply.kind === 'map' ? reply.pairs.flat() : reply.items
    pushList(stack, items.length, (i) => pushReply(stack, items[i] as Reply, version))
  } else {
    // The encoder knows what the rarer kinds mean in each version.
    stack.burn(sizeOf([reply]) / 8)
    const bytes = encodeResp([reply], version)
    pushResp(stack, bytes, 0)
    return bytes[0] === 0x2d
  }
  return false
}

export function pushList(stack: Stack, count: number, pushItem: (index: number) => void): void {
  stack.reserve(4)
  stack.pushTable(count)
  for (let i = 0; i < count; i++) {
    pushItem(i)
    stack.setItem(i + 1)
  }
}

/** Pushes the encoded reply that begins at `from`, and returns its end. */
function pushResp(stack: Stack, bytes: Buffer, from: number): number {
  stack.burn(10)
  const type = String.fromCharCode(bytes[from] as number)
  let at = from + 1
  let count = 0
  for (; at < bytes.length && bytes[at] !== 0x0d; at++) count = 10 * count + (bytes[at] as number) - 0x30
  const lineEnd = at
  const line = () => bytes.latin1Slice(from + 1, lineEnd)
  const next = () => {
    at = pushResp(stack, bytes, at)
  }
  const tagged = (name: string, fields: number, pushField: (index: number) => void) => {
    stack.reserve(6)
    stack.pushTable()
    stack.push(name)
    stack.pushTable()
    for (let i = 0; i < fields; i++) {
      pushField(i)
      stack.setField()
    }
    stack.setField()
  }
  at += 2
  const isNegative = bytes[from + 1] === 0x2d
  if (type === ':') stack.push(isNegative || count > 2 ** 50 ? Number(line()) : count)
  else if (type === '+' || type === '-') stack.pushTagged(type === '+' ? 'ok' : 'err', line())
  else if (type === ',') stack.pushTagged('double', Number(line().replace('inf', 'Infinity')))
  else if (type === '#' || isNegative) stack.push(line() === 't')
  else if (type === '$') stack.pushBytes(bytes, at, count)
  else if (type === '*') pushList(stack, count, next)
  else if (type === '%') tagged('map', count, () => [next(), next()])
  else if (type === '~') tagged('set', count, () => [next(), stack.push(true)])
  else if (type === '=') {
    const fields = ['string', bytes.latin1Slice(at + 4, at + count), 'format', bytes.latin1Slice(at, at + 3)]
    tagged('verbatim_string', 2, (i) => [stack.push(fields[2 * i]), stack.push(fields[2 * i + 1])])
  } else stack.push(undefined)
  return (type === '$' || type === '=') && !isNegative ? at + count + 2 : at
}

const oneLine = (text: string): string => (text.split('\0', 1)[0] ?? '').replace(/[\r\n]/g, ' ')
const encoded = (resp: string): Reply => ({ kind: 'encoded', bytes: Buffer.from(`${resp}\r\n`, 'latin1'), count: 1 })

export function withoutLineEnd(text: string): string {
  let end = text.length
  while (text[end - 1] === '\r' || text[end - 1] === '\n') end--
  return text.slice(0, end)
}

/** Only errors with these codes get the kind `error`. Scripts must not imitate a change of the leader. */
export function errorOf(text: string): Reply {
  const line = oneLine(withoutLineEnd(text))
  const [, code, message = ''] = /^(ERR|WRONGTYPE|NOPERM|OOM|BUSYKEY|TOO_LARGE) ([ -~]*)$/.exec(line) ?? []
  return code === undefined ? encoded(`-${line}`) : { kind: 'error', code: code as ErrorCode, message }
}

/** Converts the value that a script returns. */
export class ResultReader {
  readonly #stack: Stack
  readonly #isResp3: boolean
  readonly #hasBooleans: boolean

  /** `scriptVersion` is the choice of `redis.setresp`. */
  constructor(stack: Stack, clientVersion: Version, scriptVersion: Version) {
    this.#stack = stack
    this.#isResp3 = clientVersion === 3
    this.#hasBooleans = scriptVersion === 3
  }

  at(slot: Slot, depth = 0): Reply {
    const stack = this.#stack
    return stack.typeAt(slot) === types.string ? valueReply(stack.bytesAt(slot)) : this.#of(stack.valueAt(slot), depth)
  }

  #of(value: Value, depth: number): Reply {
    if (typeof value === 'number') return integerReply(Number.isSafeInteger(value) ? value : int64Of(value))
    if (typeof value === 'string') return latin1Value(value)
    if (typeof value === 'boolean' && this.#hasBooleans) return { kind: 'boolean', value }
    if (!isTable(value)) return value === true ? integerReply(1) : missing
    if (depth > depthMax) return errorOf('ERR reached lua stack limit')
    const stack = this.#stack
    const tagged = this.#tagged(stack.pairs(value, false), depth + 1)
    if (tagged !== undefined) return tagged
    const items: Reply[] = []
    for (let slot = stack.item(value, 1); stack.typeAt(slot) !== types.nil; slot = stack.item(value, items.length + 1))
      items.push(this.at(slot, depth + 1))
    return { kind: 'array', items }
  }

  /** Converts a table such as `{ok = 'OK'}`, given its fields. */
  #tagged(fields: readonly [Value, Slot][], depth: number): Reply | undefined {
    if (fields.length === 0) return undefined
    const stack = this.#stack
    const field = (name: string, from = fields): Value => {
      for (const [key, slot] of from) if (key === name) return stack.valueAt(slot)
      return undefined
    }
    const error = field('err')
    if (typeof error === 'string') return errorOf(error)
    const status = field('ok')
    if (typeof status === 'string') return status === 'OK' ? ok : encoded(`+${oneLine(status)}`)
    const [double, big, verbatim, map, set] = tags.map((tag) => field(tag))
    const numeric = (type: string, text: string) => (this.#isResp3 ? encoded(type + text) : latin1Value(text))
    if (typeof double === 'number') return numeric(',', Number.isNaN(double) ? 'nan' : numberText(double, 17))
    if (typeof big === 'string') return numeric('(', oneLine(big))
    const [format, text] = ['format', 'string'].map((name) => isTable(verbatim) && field(name, stack.pairs(verbatim)))
    if (typeof format === 'string' && typeof text === 'string')
      return this.#isResp3
        ? encoded(`=${text.length + 4}\r\n${format.slice(0, 3).padEnd(3)}:${text}`)
        : latin1Value(text)
    const each = <T>(table: Reference, read: (key: Reply, slot: Slot) => T) =>
      stack.pairs(table).map(([key, slot]) => read(this.#of(key, depth), slot))
    if (isTable(map)) return { kind: 'map', pairs: each(map, (key, slot) => [key, this.at(slot, depth)] as const) }
    return isTable(set) ? { kind: 'set', items: each(set, (key) => key) } : undefined
  }
}

const tags = ['double', 'big_number', 'verbatim_string', 'map', 'set']
