// Parses a long JSON text in slices, with the result of JSON.parse. It cuts the text at commas, lets JSON.parse read the
// members between two cuts, and adds them to the arrays and objects that are open there.

import { bytesOf } from '../../base/key-text.ts'
import type { WorkCounter } from '../../base/slices.ts'
import type { Steps } from '../../base/source.ts'
import { closingQuoteAfter } from './heap-bound.ts'

type Container = unknown[] | Record<string, unknown>

/** An array or object whose end is not reached. */
interface Open {
  readonly isArray: boolean
  readonly bracketAt: number
  /** Where the text begins that is not parsed. */
  start: number
  /** Where its last member begins. */
  memberStart: number
  /** Its members before `start`. It is undefined until a cut falls into it. */
  value: Container | undefined
}

const [quote, comma, openArray, openObject, closeArray, closeObject] = bytesOf('",[{]}')
const blank = /^[ \t\r\n]*$/
const leadingComma = /^[ \t\r\n]*,/

function malformed(): never {
  throw new SyntaxError('The text is not JSON.')
}

/** Throws a SyntaxError, as JSON.parse does. */
export function* parseLongJson(json: Buffer, counter: WorkCounter, partBytes: number = 2 ** 14): Steps<unknown> {
  const open: Open[] = []
  // The number of the outermost open containers that have a value.
  let begun = 0
  for (let at = 0, cutAt = 0; at < json.length; at++) {
    const byte = json[at]
    if (byte === quote) at = closingQuoteAfter(json, at)
    else if (byte === openArray || byte === openObject)
      open.push({ isArray: byte === openArray, bracketAt: at, start: at + 1, memberStart: at + 1, value: undefined })
    else if (byte === closeArray || byte === closeObject) {
      const closed = open.pop() ?? malformed()
      if (closed.isArray !== (byte === closeArray)) malformed()
      if (closed.value === undefined) {
        if (open.length === 0) break
        continue
      }
      addMembers(closed, json.utf8Slice(closed.start, at))
      if (--begun === 0) return blank.test(json.latin1Slice(at + 1, json.length)) ? closed.value : malformed()
      ;(open[begun - 1] as Open).start = at + 1
    } else if (byte === comma) {
      const inner = open[open.length - 1] ?? malformed()
      inner.memberStart = at + 1
      if (at - cutAt < partBytes) continue
      for (; begun < open.length; begun++) {
        begin(json, open[begun] as Open, open[begun - 1])
        counter.spend(3)
        if (counter.isSliceOver) yield
      }
      addMembers(inner, json.utf8Slice(inner.start, at))
      counter.spend((at - cutAt) >>> 5)
      inner.start = cutAt = at
      if (counter.isSliceOver) yield
    }
  }
  counter.spend(json.length >>> 6)
  return begun === 0 ? JSON.parse(json.utf8Slice(0, json.length)) : malformed()
}

/** Gives a container its value, which is the last member of its parent. */
function begin(json: Buffer, child: Open, parent: Open | undefined): void {
  if (parent === undefined) {
    if (!blank.test(json.latin1Slice(0, child.bracketAt))) malformed()
    child.value = child.isArray ? [] : {}
    return
  }
  const empty = child.isArray ? '[]' : '{}'
  addMembers(parent, json.utf8Slice(parent.start, child.bracketAt) + empty)
  const name = parent.isArray
    ? (parent.value as unknown[]).length - 1
    : Object.keys(JSON.parse(`{${json.utf8Slice(parent.memberStart, child.bracketAt)}0}`))[0]
  child.value = (parent.value as Record<string, Container>)[name as string]
}

/** `text` follows the bracket, or else a member. In the second case it is blank or begins with a comma. */
function addMembers({ isArray, bracketAt, start, value }: Open, text: string): void {
  const isFirst = start === bracketAt + 1
  if (!isFirst && blank.test(text)) return
  const members = isFirst ? text : text.slice((leadingComma.exec(text) ?? malformed())[0].length)
  if (blank.test(members)) malformed()
  if (isArray) for (const element of JSON.parse(`[${members}]`)) (value as unknown[]).push(element)
  else
    for (const [name, member] of Object.entries(JSON.parse(`{${members}}`)))
      Object.defineProperty(value, name, { value: member, enumerable: true, writable: true, configurable: true })
}
