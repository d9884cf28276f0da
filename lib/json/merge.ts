// JSON Merge Patch (RFC 7396).
import type { Steps } from '../base/source.ts'
import { MemberTable } from './children.ts'
import type { JsonValue } from './document.ts'
import { Edits } from './edits.ts'
import type { Meter } from './meter.ts'
import { joined } from './output.ts'

/** Adds the changes that merge the patch into the node `target`. */
export function* mergePatch(edits: Edits, target: number, patch: JsonValue, meter: Meter): Steps<void> {
  const { document, node } = patch
  if (meter.add(500)) yield
  if (document.typeOf(node) !== 'object' || edits.document.typeOf(target) !== 'object')
    return edits.replace(target, yield* withoutNulls(patch, meter))
  const members = yield* MemberTable.of(edits.document, target, meter)
  for (let child = node + 1; child < document.after(node); child = document.after(child)) {
    const member = yield* members.get(document.nameOf(child))
    const part = { document, node: child }
    if (document.typeOf(child) === 'null') {
      if (member !== undefined) edits.remove(member)
    } else if (member !== undefined) yield* mergePatch(edits, member, part, meter)
    else edits.append(target, yield* memberText(document.nameOf(child), yield* withoutNulls(part, meter), meter))
  }
}

const colonText = Buffer.from(':')

export const memberText = (name: Buffer, value: Buffer, meter: Meter): Steps<Buffer> =>
  joined([name, colonText, value], meter)

/** What a patch makes of an empty object. Arrays keep their nulls. */
function* withoutNulls({ document, node }: JsonValue, meter: Meter): Steps<Buffer> {
  if (document.typeOf(node) !== 'object') return document.textOf(node)
  const edits = new Edits(document)
  for (let inner = node + 1; inner < document.after(node);) {
    const type = document.typeOf(inner)
    if (type === 'null') edits.remove(inner)
    inner = type === 'array' ? document.after(inner) : inner + 1
    if (meter.add(50)) yield
  }
  return yield* edits.apply(meter, node)
}
