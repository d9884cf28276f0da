// JSON.DEL, JSON.FORGET and JSON.CLEAR, as in RedisJSON. A match inside another does not count.
import type { JsonDocument } from '../../../../lib/internal/json.ts'
import { integerReply } from '../../../base/protocol/reply.ts'
import { refuse } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import { editsOf, entryToChange, jsonCommand, noKey, pathOf } from './documents.ts'

const emptyValues = { array: Buffer.from('[]'), object: Buffer.from('{}'), number: Buffer.from('0') } as const

const deletion = (name: string): Command =>
  jsonCommand({
    name,
    arity: -2,
    flags: ['write', 'allow_oom'],
    summary: 'Removes a JSON document, or the values at a path.',
    usage: 'key [path]',
    *run(call, args) {
      const { db, key, meter } = call
      const path = pathOf(call, args[1])
      const entry = yield* entryToChange(call)
      if (entry === undefined) return integerReply(0)
      const edits = yield* editsOf(call, entry.value)
      for (const node of yield* path.find(edits.document, meter)) {
        edits.remove(node)
        if (meter.add(200)) yield
      }
      if (edits.count === 0) return integerReply(0)
      const text = yield* edits.apply(meter)
      // The key goes with the root, or with the root's last child.
      if (text.length <= emptyValues.object.length) db.del(key, 'json.del')
      else db.put(key, text, entry.expiresAt, 'json.del')
      return integerReply(edits.appliedCount)
    }
  })

const clear = jsonCommand({
  name: 'JSON.CLEAR',
  arity: -2,
  flags: ['write', 'allow_oom'],
  summary: 'Empties the arrays and objects at a path, and sets the numbers to 0.',
  usage: 'key [path]',
  *run(call, args) {
    const { db, key, meter } = call
    const path = pathOf(call, args[1])
    const entry = (yield* entryToChange(call)) ?? refuse(noKey)
    const edits = yield* editsOf(call, entry.value)
    for (const node of yield* path.find(edits.document, meter)) {
      const text = clearedText(edits.document, node)
      if (text !== undefined) edits.replace(node, text)
      if (meter.add(1_000)) yield
    }
    if (edits.count > 0) db.put(key, yield* edits.apply(meter), entry.expiresAt, 'json.clear')
    return integerReply(edits.appliedCount)
  }
})

function clearedText(document: JsonDocument, node: number): Buffer | undefined {
  const type = document.typeOf(node)
  if (type === 'number') return Number(document.tokenOf(node)) === 0 ? undefined : emptyValues.number
  return (type === 'array' || type === 'object') && document.sizeOf(node) > 0 ? emptyValues[type] : undefined
}

export const jsonDeletes: readonly Command[] = [deletion('JSON.DEL'), deletion('JSON.FORGET'), clear]
