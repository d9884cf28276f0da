// JsonDocument: a JSON text, and a table of where its values lie. No value becomes a JavaScript value, so numbers keep
// their digits, members keep their order, and a large document makes no work for the garbage collector.
//
// A *node* is the number of a value in the order of the text. So the root is 0, the first child of a node follows it,
// and its descendants are the nodes up to `after(node)`.
import { openArray, openObject, quote } from './characters.ts'

export type JsonType = 'null' | 'boolean' | 'number' | 'string' | 'array' | 'object'

export const rootNode = 0

const column = { member: 0, start: 1, end: 2, after: 3, size: 4 } as const
const columns = 5
/** The table grows by pages, so that it is never copied. */
const pageBits = 12
const pageNodes = 1 << pageBits

/** Small documents take their page from here, because allocating one takes longer than parsing them. */
const slab: { rest: Int32Array | undefined } = { rest: undefined }

export class JsonDocument {
  readonly bytes: Buffer
  nodeCount = 0
  /** The deepest nesting of arrays and objects. */
  depth = 0
  readonly #pages: Int32Array[]

  constructor(bytes: Buffer) {
    const { rest } = slab
    const fits = rest !== undefined && rest.length >= columns * Math.min(pageNodes, bytes.length + 1)
    this.bytes = bytes
    this.#pages = [fits ? rest : new Int32Array(2 * columns * pageNodes)]
    slab.rest = undefined
  }

  /** For the scanner: adds a node. */
  begin(member: number, start: number): number {
    const node = this.nodeCount++
    if (node >>> pageBits === this.#pages.length) this.#pages.push(new Int32Array(columns * pageNodes))
    const page = this.#pages[node >>> pageBits] as Int32Array
    const row = (node & (pageNodes - 1)) * columns
    page[row + column.member] = member
    page[row + column.start] = start
    return node
  }

  /** For the scanner: completes a node after its descendants. */
  complete(node: number, end: number, size: number): void {
    const page = this.#pages[node >>> pageBits] as Int32Array
    const row = (node & (pageNodes - 1)) * columns
    page[row + column.end] = end
    page[row + column.after] = this.nodeCount
    page[row + column.size] = size
    if (node === rootNode) slab.rest = page.subarray(columns * Math.min(pageNodes, this.nodeCount))
  }

  #cell(node: number, index: number): number {
    return (this.#pages[node >>> pageBits] as Int32Array)[(node & (pageNodes - 1)) * columns + index] as number
  }

  /** Where the name of a member begins. It ends before the colon, at `start - 1`. Equals `start` for other nodes. */
  memberStart(node: number): number {
    return this.#cell(node, column.member)
  }

  start(node: number): number {
    return this.#cell(node, column.start)
  }

  end(node: number): number {
    return this.#cell(node, column.end)
  }

  /** The first node that is no descendant. This is the next sibling, if there is one. */
  after(node: number): number {
    return this.#cell(node, column.after)
  }

  /** The number of children, or the bytes of a string without its escapes. */
  sizeOf(node: number): number {
    return this.#cell(node, column.size)
  }

  typeOf(node: number): JsonType {
    switch (this.bytes[this.start(node)]) {
      case quote:
        return 'string'
      case openObject:
        return 'object'
      case openArray:
        return 'array'
      case 0x6e:
        return 'null'
      case 0x66:
      case 0x74:
        return 'boolean'
      default:
        return 'number'
    }
  }

  textOf(node: number): Buffer {
    return node === rootNode ? this.bytes : this.bytes.subarray(this.start(node), this.end(node))
  }

  /** The text of a number, a boolean or null. */
  tokenOf(node: number): string {
    return this.bytes.latin1Slice(this.start(node), this.end(node))
  }

  /** The name of a member as JSON, with its quotes. */
  nameOf(node: number): Buffer {
    return this.bytes.subarray(this.memberStart(node), this.start(node) - 1)
  }
}

/** A node together with its document. */
export interface JsonValue {
  readonly document: JsonDocument
  readonly node: number
}
