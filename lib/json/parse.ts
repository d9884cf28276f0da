// Parses a JSON text in slices. The text of the resulting document is *canonical*: it has no whitespace, only the
// escapes that JSON.stringify writes, and no name twice in an object. So equal names and strings have equal bytes.
import type { Steps } from '../base/source.ts'
import { MemberTable } from './children.ts'
import type { JsonDocument } from './document.ts'
import { Edits } from './edits.ts'
import { type Meter, stepBytes } from './meter.ts'
import { Scanner } from './scanner.ts'
import { compacted } from './strings.ts'

/** Throws a JsonError. A text that is canonical already is not copied. */
export function* parseDocument(bytes: Buffer, meter: Meter): Steps<JsonDocument> {
  for (let text = bytes; ;) {
    const scanner = new Scanner(text)
    const { document, suspects } = scanner
    for (let isDone = false; !isDone;) {
      const before = workOf(scanner)
      isDone = scanner.advance(stepBytes)
      if (meter.add(300 + workOf(scanner) - before)) yield
    }
    if (!scanner.isCompact) text = yield* compacted(text, meter)
    else if (suspects.length > 0) text = yield* withoutRepeats(document, suspects, meter)
    if (text === document.bytes) return document
  }
}

const workOf = ({ at, document }: Scanner): number => 5 * at + 150 * document.nodeCount

/** A repeated name keeps its first place and its last value, as with JSON.parse. A moved value needs another pass. */
function* withoutRepeats(document: JsonDocument, objects: readonly number[], meter: Meter): Steps<Buffer> {
  const edits = new Edits(document)
  const onRepeat = (first: number, later: number): void => {
    edits.replace(first, document.textOf(later))
    edits.remove(later)
  }
  for (const object of objects) yield* MemberTable.of(document, object, meter, onRepeat)
  return edits.count === 0 ? document.bytes : yield* edits.apply(meter)
}
