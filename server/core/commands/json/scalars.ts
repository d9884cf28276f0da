// The JSON commands for numbers, booleans and strings, as in RedisJSON.
import { arrayText, calculate, isInteger, parseDocument, rootNode } from '../../../../lib/internal/json.ts'
import { argument } from '../../../base/protocol/description.ts'
import { doubleReply, integerReply, type Reply, valueReply } from '../../../base/protocol/reply.ts'
import { refuse } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import type { Steps } from '../base/keyspace.ts'
import { valueBytesMax } from '../base/strings.ts'
import { type Call, jsonCommand, pathOf } from './documents.ts'
import { arrayOf, changeMatches, expected, noPathOr, readSizes } from './matches.ts'

const words = { null: Buffer.from('null'), true: Buffer.from('true'), false: Buffer.from('false') } as const

const arithmetic = (name: string, operator: '+' | '*', summary: string): Command =>
  jsonCommand({
    name,
    arity: 4,
    flags: ['write'],
    summary,
    usage: 'key path value',
    *run(call, args) {
      const { db, meter } = call
      const path = pathOf(call, args[1])
      const value = yield* parseDocument(argument(args, 2), meter)
      const operand = value.typeOf(rootNode) === 'number' ? value.tokenOf(rootNode) : undefined
      return yield* changeMatches(call, path, {
        type: 'number',
        event: name.toLowerCase(),
        noMatch: noPathOr('does not contains a number'),
        edit: (edits, node) => {
          const number = edits.document.tokenOf(node)
          const result = calculate(number, operator, operand ?? refuse('bad input number'))
          const text = Buffer.from(result)
          meter.add(1_000 + 50 * (number.length + value.bytes.length))
          edits.replace(node, text)
          return db.version === 2 ? valueReply(text) : numberReply(result)
        },
        replyOf: db.version === 2 && path.isLegacy ? undefined : (results) => numbersReply(call, results)
      })
    }
  })

function numberReply(text: string): Reply {
  const integer = isInteger(text) ? BigInt(text) : undefined
  if (integer === undefined) return doubleReply(Number(text))
  return BigInt.asIntN(64, integer) === integer ? integerReply(integer) : { kind: 'double', value: Number(text), text }
}

/** RESP3 has an array, also for a legacy path. RESP2 has the text of one. */
function* numbersReply({ db, meter }: Call, results: readonly Reply[]): Steps<Reply> {
  if (db.version === 3) return yield* arrayOf(db, results, (result) => result)
  const textOf = (result: Reply): Buffer => (result.kind === 'value' ? (result.value as Buffer) : words.null)
  return valueReply(yield* arrayText(results, textOf, meter, valueBytesMax(db.caller)))
}

const toggle = jsonCommand({
  name: 'JSON.TOGGLE',
  arity: 3,
  flags: ['write'],
  summary: 'Negates the booleans at a path.',
  usage: 'key path',
  run: (call, args) => {
    const path = pathOf(call, args[1])
    return changeMatches(call, path, {
      type: 'boolean',
      event: 'json.toggle',
      noMatch: noPathOr('not a bool'),
      edit: (edits, node) => {
        const text = edits.document.tokenOf(node) === 'true' ? words.false : words.true
        edits.replace(node, text)
        return path.isLegacy ? valueReply(text) : integerReply(Number(text === words.true))
      }
    })
  }
})

const strappend = jsonCommand({
  name: 'JSON.STRAPPEND',
  arity: -3,
  flags: ['write'],
  summary: 'Appends a JSON string to the strings at a path.',
  usage: 'key [path] value',
  *run(call, args) {
    const path = pathOf(call, args.length > 2 ? args[1] : undefined)
    const value = yield* parseDocument(argument(args, args.length > 2 ? 2 : 1), call.meter)
    const contents = value.typeOf(rootNode) === 'string' ? value.bytes.subarray(1, -1) : undefined
    return yield* changeMatches(call, path, {
      type: 'string',
      event: 'json.strappend',
      noMatch: noPathOr('not a string'),
      edit: (edits, node) => {
        edits.append(node, contents ?? refuse(expected('string')))
        return integerReply(edits.document.sizeOf(node) + value.sizeOf(rootNode))
      }
    })
  }
})

const strlen = jsonCommand({
  name: 'JSON.STRLEN',
  arity: -2,
  flags: ['read'],
  summary: 'The lengths in bytes of the strings at a path.',
  usage: 'key [path]',
  run: (call, args) =>
    readSizes(call, pathOf(call, args[1]), { type: 'string', legacy: { otherType: expected('string') } })
})

export const jsonScalars: readonly Command[] = [
  arithmetic('JSON.NUMINCRBY', '+', 'Adds to the numbers at a path.'),
  arithmetic('JSON.NUMMULTBY', '*', 'Multiplies the numbers at a path.'),
  toggle,
  strappend,
  strlen
]
