// JSON.GET, JSON.MGET, JSON.TYPE, JSON.OBJKEYS and JSON.OBJLEN: read documents, as in RedisJSON.
import { noBytes } from '../../../../lib/internal/base.ts'
import { fetched } from '../../../../lib/internal/collections.ts'
import {
  arrayText,
  formatted,
  isInteger,
  type JsonDocument,
  JsonError,
  type JsonPath,
  type Layout,
  Meter,
  parseDocument,
  rootNode,
  TextOutput,
  unquoted
} from '../../../../lib/internal/json.ts'
import { allButLast, argument, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, missing, type Reply, textValue, valueOrMissing, valueReply } from '../../../base/protocol/reply.ts'
import { refuse } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { stringAt, valueBytesMax } from '../base/strings.ts'
import { type Call, callOn, jsonCommand, noFormat, noPath, pathOf, readDocument, wrongArity } from './documents.ts'
import { arrayOf, expected, noPathOr, readMatches, readSizes, replyToEach } from './matches.ts'

/** A compiled path takes over a hundred times the memory of its text. */
const pathsMax = { count: 10_000, bytes: 256 * 2 ** 10 } as const
const layoutOptions = ['INDENT', 'NEWLINE', 'SPACE']

const get = jsonCommand({
  name: 'JSON.GET',
  arity: -2,
  flags: ['read'],
  summary: 'A JSON document, or the values at its paths.',
  usage: 'key [INDENT indent] [NEWLINE newline] [SPACE space] [path [path ...]]',
  *run(call, args) {
    const paths: JsonPath[] = []
    let pathBytes = 0
    let layout: Layout | undefined
    for (let at = 1; at < args.length; at++) {
      const word = wordOf(argument(args, at))
      if (word === 'FORMAT') return noFormat
      if (layoutOptions.includes(word)) {
        const text = args[++at] ?? refuse(wrongArity('JSON.GET'))
        layout = { indent: noBytes, newline: noBytes, space: noBytes, ...layout, [word.toLowerCase()]: text }
      } else if (word !== 'NOESCAPE') {
        paths.push(pathOf(call, args[at]))
        pathBytes += argument(args, at).length
      }
      if (paths.length > pathsMax.count || pathBytes > pathsMax.bytes)
        refuse(`JSON.GET takes at most ${pathsMax.count} paths, with at most ${pathsMax.bytes} bytes together`)
      if (call.meter.add(1_000)) yield
    }
    const document = yield* readDocument(call)
    if (document === undefined) return missing
    const path = paths[0] ?? pathOf(call, undefined)
    const text = yield* paths.length > 1 ? textByPath(call, document, paths) : textAt(call, document, path)
    if (text === undefined) return noPath
    return valueReply(
      layout === undefined ? text : yield* formatted(text, layout, call.meter, valueBytesMax(call.db.caller))
    )
  }
})

/** The array of all matches, or the first match for a legacy path. */
function* textAt(
  { db, meter }: Call,
  document: JsonDocument,
  path: JsonPath,
  isLegacy = path.isLegacy
): Steps<Buffer | undefined> {
  const nodes = path.isRoot ? [rootNode] : yield* path.find(document, meter)
  if (isLegacy) return nodes[0] === undefined ? undefined : document.textOf(nodes[0])
  return yield* arrayText(nodes, (node) => document.textOf(node), meter, valueBytesMax(db.caller))
}

/** An object whose names are the paths. One JSONPath among them makes all results arrays. */
function* textByPath(call: Call, document: JsonDocument, paths: readonly JsonPath[]): Steps<Buffer> {
  const output = new TextOutput(call.meter, 256, valueBytesMax(call.db.caller))
  const isLegacy = paths.every((path) => path.isLegacy)
  const names = new Set<string>()
  for (const path of paths) {
    if (names.has(path.text)) continue
    yield* output.add(Buffer.from(`${names.size === 0 ? '{' : ','}${JSON.stringify(path.text)}:`))
    yield* output.add((yield* textAt(call, document, path, isLegacy)) ?? refuse(noPath))
    names.add(path.text)
  }
  yield* output.add(Buffer.from('}'))
  return output.text
}

const mget = jsonCommand({
  name: 'JSON.MGET',
  arity: -3,
  flags: ['read'],
  keys: allButLast,
  summary: 'The values at one path of several JSON documents.',
  usage: 'key [key ...] path',
  run: (call, args) => {
    const path = pathOf(call, args.at(-1))
    return arrayOf(call.db, args.slice(0, -1), (key) => itemOfMget(callOn(call.db, key), path))
  }
})

/** A key without a document counts as missing. */
function* itemOfMget(call: Call, path: JsonPath): Steps<Reply> {
  const { db, key, meter } = call
  const value = yield* fetched(db.collections, () => stringAt(db, key))
  try {
    return valueOrMissing(value && (yield* textAt(call, yield* parseDocument(value, meter), path)))
  } catch (error) {
    if (!(error instanceof JsonError)) throw error
    return error.isSyntax ? missing : errorReply(error.message)
  }
}

const type = jsonCommand({
  name: 'JSON.TYPE',
  arity: -2,
  flags: ['read'],
  summary: 'The types of the values at a path.',
  usage: 'key [path]',
  *run(call, args) {
    const { db, meter } = call
    const path = pathOf(call, args[1])
    const document = yield* readDocument(call)
    const nodes = document === undefined ? [] : yield* path.find(document, meter)
    const outer = db.version === 3 ? db.array(1) : undefined
    let types = missing
    if (document !== undefined && !path.isLegacy) types = yield* arrayOf(db, nodes, (node) => typeReply(document, node))
    else if (document !== undefined && nodes[0] !== undefined) types = typeReply(document, nodes[0])
    outer?.add(types)
    return outer?.end() ?? types
  }
})

function typeReply(document: JsonDocument, node: number): Reply {
  const name = document.typeOf(node)
  return textValue(name === 'number' && isInteger(document.tokenOf(node)) ? 'integer' : name)
}

export const jsonReads: readonly Command[] = [get, mget, type]

const noObject = noPathOr('not an object')

const objkeys = jsonCommand({
  name: 'JSON.OBJKEYS',
  arity: -2,
  flags: ['read'],
  summary: 'The names in the objects at a path.',
  usage: 'key [path]',
  *run(call, args) {
    const path = pathOf(call, args[1])
    const legacy = { noMatch: missing, otherType: noObject }
    const [document, nodes] = yield* readMatches(call, path, { type: 'object', legacy })
    return yield* replyToEach(call.db, path, nodes, (node) => namesOf(call.db, document, node))
  }
})

function* namesOf(db: Keyspace, document: JsonDocument, object: number): Steps<Reply> {
  // A part of the reply may have been sent, so this work has no limit.
  const meter = new Meter(db.collections, Number.POSITIVE_INFINITY)
  const names = db.array(document.sizeOf(object))
  for (let member = object + 1; member < document.after(object); member = document.after(member)) {
    names.add(valueReply(yield* unquoted(document.nameOf(member), meter)))
    if (meter.add(1_000)) yield
  }
  return names.end()
}

const objlen = jsonCommand({
  name: 'JSON.OBJLEN',
  arity: -2,
  flags: ['read'],
  summary: 'The numbers of members of the objects at a path.',
  usage: 'key [path]',
  run: (call, args) => {
    const legacy = { noMatch: missing, otherType: expected('object') }
    return readSizes(call, pathOf(call, args[1]), { type: 'object', noKey: noObject, legacy })
  }
})

export const jsonObjects: readonly Command[] = [objkeys, objlen]
