// Reads the entries of YAML files: a mapping of keys to values, or a list of objects with key and value. Plain values
// are stored as they are written, so 007, 1.10 and 2024-02-01 stay what they are; nested ones become JSON.
import type { Alias, Document, LineCounter, Node, Pair, ParsedNode, Scalar, YAMLMap, YAMLSeq } from 'yaml'
import { yamlHint } from '../../base/config/yaml-hint.ts'
import { badLine } from '../../tooling/terminal/exit.ts'
import type { FileEntry, Reading } from './entry.ts'
import { parseExact } from './exact-json.ts'
import { entryOfRecord } from './records.ts'

type Yaml = typeof import('yaml')

export async function readYaml(text: string, reading: Reading): Promise<Iterable<FileEntry>> {
  return entriesOf(await import('yaml'), text, reading)
}

function* entriesOf(yaml: Yaml, text: string, reading: Reading): Generator<FileEntry> {
  const lines = new yaml.LineCounter()
  const documents = yaml.parseAllDocuments(text, { lineCounter: lines, keepSourceTokens: false })
  for (const document of Array.isArray(documents) ? documents : []) {
    const [error] = document.errors
    if (error !== undefined) {
      const line = error.linePos?.[0].line ?? 1
      const [sentence = ''] = error.message.split(/ at line |:?\n/)
      throw badLine(reading.file, line, `not YAML: ${sentence.replace(/\.$/, '')}${yamlHint(text, line)}`)
    }
    yield* new YamlDocument(yaml, document, lines, reading).entries()
  }
}

/** Aliases may repeat nodes many times over; this many are more than any list of entries needs. */
const aliasesMax = 10_000

class YamlDocument {
  readonly #yaml: Yaml
  readonly #document: Document<ParsedNode>
  readonly #lines: LineCounter
  readonly #reading: Reading
  #aliases = 0
  /** The collections around the present node, which none of their parts may repeat. */
  readonly #open = new Set<Node>()

  constructor(yaml: Yaml, document: Document<ParsedNode>, lines: LineCounter, reading: Reading) {
    this.#yaml = yaml
    this.#document = document
    this.#lines = lines
    this.#reading = reading
  }

  *entries(): Generator<FileEntry> {
    const { contents } = this.#document
    const { isMap, isSeq } = this.#yaml
    if (contents === null || (this.#yaml.isScalar(contents) && contents.value === null)) return
    if (isSeq(contents)) for (const item of contents.items) yield this.#record(item as Node)
    else if (!isMap(contents)) throw this.#fault(contents, 'not a mapping of keys to values')
    else if (this.#isEntry(contents)) yield this.#record(contents)
    else for (const pair of contents.items) yield this.#pair(pair as Pair<Node, Node | null>)
  }

  #isEntry(map: YAMLMap): boolean {
    const { key = 'key', value = 'value' } = this.#reading
    return map.has(key) && map.has(value)
  }

  #record(node: Node): FileEntry {
    // JSON would turn an empty value into null, and True into true.
    const value = this.#yaml.isMap(node) ? node.get(this.#reading.value ?? 'value', true) : undefined
    if (this.#yaml.isScalar(value) && scalarJson(value) !== scalarText(value)) value.value = scalarText(value)
    const json = parseExact(this.#json(node), true)
    return entryOfRecord(json, json.value, this.#lineOf(node), this.#reading)
  }

  #pair({ key, value }: Pair<Node, Node | null>): FileEntry {
    const name = this.#resolved(key)
    if (!this.#yaml.isScalar(name)) throw this.#fault(key, 'a key must be a plain text')
    const node = value === null ? null : this.#resolved(value)
    const text = node === null ? '' : this.#yaml.isScalar(node) ? scalarText(node) : this.#json(node)
    return { line: this.#lineOf(key), key: scalarText(name), value: text }
  }

  #resolved(node: Node): Node {
    if (!this.#yaml.isAlias(node)) return node
    if (++this.#aliases > aliasesMax) throw this.#fault(node, `the file has more than ${aliasesMax} aliases`)
    const target = (node as Alias).resolve(this.#document)
    if (target === undefined) throw this.#fault(node, `there is no anchor &${node.source}`)
    return target as Node
  }

  #json(given: Node): string {
    const node = this.#resolved(given)
    if (this.#yaml.isScalar(node)) return scalarJson(node)
    if (this.#open.has(node)) throw this.#fault(given, 'this alias names a collection that contains it')
    this.#open.add(node)
    const json = this.#yaml.isSeq(node)
      ? `[${(node as YAMLSeq<Node>).items.map((item) => this.#json(item)).join(',')}]`
      : `{${(node as YAMLMap<Node, Node | null>).items.map((pair) => this.#field(pair)).join(',')}}`
    this.#open.delete(node)
    return json
  }

  #field({ key, value }: Pair<Node, Node | null>): string {
    const name = this.#resolved(key)
    if (!this.#yaml.isScalar(name)) throw this.#fault(key, 'a key must be a plain text')
    if (scalarText(name) === '<<') throw this.#fault(key, 'merged mappings (<<) are not read; write the fields out')
    return `${JSON.stringify(scalarText(name))}:${value === null ? 'null' : this.#json(value)}`
  }

  #lineOf(node: Node): number {
    return this.#lines.linePos(node.range?.[0] ?? 0).line
  }

  #fault(node: Node, what: string): Error {
    return badLine(this.#reading.file, this.#lineOf(node), what)
  }
}

/** The text of a scalar as it is written; without its quotes, if it has some. */
const scalarText = (scalar: Scalar): string => (typeof scalar.value === 'string' ? scalar.value : (scalar.source ?? ''))

const jsonNumber = /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/

/** Numbers that JSON does not have, such as 0x1F and 007, are texts. */
function scalarJson(scalar: Scalar): string {
  const { value } = scalar
  if (value === null || typeof value === 'boolean') return String(value)
  const text = scalarText(scalar)
  return typeof value !== 'string' && jsonNumber.test(text) ? text : JSON.stringify(text)
}
