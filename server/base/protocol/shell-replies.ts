// Formats replies for `varve shell` and the console's command line, as text and as JSON.

import { printable, textOrBase64 } from './printable.ts'
import { Double, Push, ReplyError, type ReplyValue, SetItems } from './resp-replies.ts'

/** The commands whose reply is a text for people, which redis-cli prints without quotes and escapes. */
const reports =
  /^(INFO|LOLWUT|CLIENT (INFO|LIST)|CLUSTER (INFO|NODES)|MEMORY (DOCTOR|MALLOC-STATS)|LATENCY (DOCTOR|GRAPH))( |$)/i

export const terminalLines = (request: readonly Buffer[], reply: ReplyValue): string[] =>
  reportLines(request, reply) ?? replyLines(reply, true)

/** Undefined unless the reply is a text for people. */
export function reportLines(request: readonly Buffer[], reply: ReplyValue): string[] | undefined {
  const isText = Buffer.isBuffer(reply) || typeof reply === 'string'
  if (!isText || !reports.test(request.slice(0, 2).join(' '))) return undefined
  return `${reply}`.replace(/\r?\n$/, '').split(/\r?\n/)
}

/**
 * The lines of a reply, in the notation of redis-cli: "text", (integer) 7, (nil), 1) … Scripts read what is not for a
 * terminal, so that keeps its own notation of maps and of empty replies.
 */
export function replyLines(reply: ReplyValue, isTerminal = false): string[] {
  if (reply === null) return ['(nil)']
  if (typeof reply === 'string') return [reply]
  if (reply instanceof Double) return [`(double) ${reply.text}`]
  if (typeof reply === 'number' || typeof reply === 'bigint') return [`(integer) ${reply}`]
  if (typeof reply === 'boolean') return [`(${reply})`]
  if (Buffer.isBuffer(reply)) return [quoted(reply, isTerminal)]
  if (reply instanceof ReplyError) return [`(error) ${`${reply.code} ${reply.message}`.trimStart()}`]
  if (reply instanceof Map) return isTerminal ? numberedPairs(reply) : mapLines(reply)
  const isSet = isTerminal && reply instanceof SetItems
  const items = reply instanceof Push || reply instanceof SetItems ? reply.items : (reply as readonly ReplyValue[])
  if (items.length === 0) return [isSet ? '(empty set)' : isTerminal ? '(empty array)' : '(empty)']
  return items.flatMap((item, i) =>
    indented(`${numberOf(i, items.length)}${isSet ? '~' : ')'} `, replyLines(item, isTerminal))
  )
}

const terminalEscapes: Readonly<Record<string, string>> = { '\\x07': '\\a', '\\x08': '\\b' }

function quoted(bytes: Buffer, isTerminal: boolean): string {
  const text = printable(bytes).replaceAll('"', '\\"')
  return `"${isTerminal ? text.replace(/\\(x..|.)/g, (found) => terminalEscapes[found] ?? found) : text}"`
}

const numberOf = (index: number, count: number): string => String(index + 1).padStart(String(count).length)

function numberedPairs(pairs: ReadonlyMap<ReplyValue, ReplyValue>): string[] {
  if (pairs.size === 0) return ['(empty hash)']
  return [...pairs].flatMap(([key, value], i) => {
    const name = replyLines(typeof key === 'string' ? Buffer.from(key) : key, true).join(' ')
    const lines = replyLines(value, true)
    const entry = lines.length > 1 ? [`${name} => `, ...lines] : [`${name} => ${lines[0]}`]
    return indented(`${numberOf(i, pairs.size)}# `, entry)
  })
}

function mapLines(pairs: ReadonlyMap<ReplyValue, ReplyValue>): string[] {
  if (pairs.size === 0) return ['(empty)']
  return [...pairs].flatMap(([key, value]) => indented(`${replyLines(key).join(' ')} => `, replyLines(value)))
}

const indented = (head: string, lines: readonly string[]): string[] =>
  lines.map((line, i) => (i === 0 ? head : ' '.repeat(head.length)) + line)

/**
 * A reply as a JSON value. Bytes that are not valid UTF-8 become {"base64": …}, and a map with such a key a list of
 * pairs.
 */
export function replyJson(reply: ReplyValue): unknown {
  if (Buffer.isBuffer(reply)) {
    const { text, isBase64 } = textOrBase64(reply)
    return isBase64 ? { base64: text } : text
  }
  if (reply instanceof Push || reply instanceof SetItems) return replyJson(reply.items)
  if (reply instanceof Double) return Number.isFinite(reply.value) ? reply.value : reply.text
  if (typeof reply === 'bigint') return String(reply)
  if (reply instanceof ReplyError) return { error: `${reply.code} ${reply.message}`.trim() }
  if (reply instanceof Map && [...reply.keys()].some(Buffer.isBuffer)) return replyJson([...reply])
  if (reply instanceof Map) return Object.fromEntries([...reply].map(([key, value]) => [String(key), replyJson(value)]))
  return Array.isArray(reply) ? (reply as readonly ReplyValue[]).map(replyJson) : reply
}
