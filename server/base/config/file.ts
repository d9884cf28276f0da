// Reads configuration files. Every error is a sentence with file and line; for a misspelt key it suggests the nearest
// known one.
import type { Node, YAMLError, YAMLMap } from 'yaml'
import { Document, isAlias, isMap, isScalar, isSeq, LineCounter, parseDocument, Scalar, visit } from 'yaml'
import { nearest, secretAssignment, withoutSecrets } from '../../../lib/internal/base.ts'
import { childrenOf, isKey, type KeyName, keyNames, type LayerResult, type Setting, table } from './keys.ts'
import { isList, type ListReader, type Reader, shown, speltValue } from './readers.ts'
import { redisConfFaults } from './redis-parameters.ts'
import { yamlHint } from './yaml-hint.ts'

const tagFault = 'a value that begins with ! is a tag in YAML: put it in quotes.'

/** Reads the text of a file. `file` is only used in messages. */
export function readFileLayer(text: string, file: string): LayerResult {
  const lines = new LineCounter()
  const document = parseDocument(text.replace(/\r\n?/g, '\n'), { lineCounter: lines, prettyErrors: false })
  const reader = new FileReader((offset) => `${file}:${lines.linePos(offset).line}`)
  for (const error of document.errors)
    reader.fault(error.pos[0], withoutSource(error) + yamlHint(text, lines.linePos(error.pos[0]).line))
  for (const { code, pos } of document.warnings) {
    if (code === 'TAG_RESOLVE_FAILED') reader.fault(pos[0], tagFault)
  }
  if (reader.faults.length === 0) reader.resolveAliases(document)
  if (reader.faults.length === 0 && document.contents !== null) reader.map(document.contents, '')
  const ofRedis = reader.faults.length === 0 ? undefined : redisConfFaults(text, file)
  return ofRedis === undefined ? reader : { layer: new Map(), faults: ofRedis, notes: [] }
}

/** Reads an object with the keys of a file. `origin` is only used in messages. */
export function readObjectLayer(object: object, origin: string): LayerResult {
  const reader = new FileReader(() => origin)
  reader.map(new Document(object, { aliasDuplicateObjects: false }).contents as Node, '')
  return reader
}

interface ResolvedPair {
  readonly key: Node
  readonly value: Node
}

class FileReader implements LayerResult {
  readonly layer = new Map<KeyName, Setting>()
  readonly faults: string[] = []
  readonly notes: string[] = []
  readonly #position: (offset: number) => string
  /** The node that each alias stands for. */
  readonly #anchored = new Map<Node, Node>()

  constructor(position: (offset: number) => string) {
    this.#position = position
  }

  fault(offset: number, sentence: string): undefined {
    this.faults.push(`${this.#position(offset)}: ${sentence}`)
  }

  resolveAliases(document: Document): void {
    visit(document, (_, node) => {
      if (!isAlias(node)) return
      const anchored = node.resolve(document)
      if (anchored !== undefined) this.#anchored.set(node, anchored)
      else
        this.fault(
          offsetOf(node),
          'a value that begins with * is an alias in YAML: define its anchor before it, or put it in quotes.'
        )
    })
  }

  #resolved(node: Node): Node {
    return this.#anchored.get(node) ?? node
  }

  /** The pairs of a map, followed by those that its merge key `<<` adds. The first pair with a name counts. */
  #pairsOf(map: Node, visited = new Set<Node>()): ResolvedPair[] {
    if (visited.has(map)) return []
    visited.add(map)
    if (!isMap(map)) return this.fault(offsetOf(map), '<< needs a map or a list of maps.') ?? []
    const own = (map as YAMLMap<Node, Node | null>).items.map(({ key, value }) => ({
      key: this.#resolved(key),
      value: value === null ? Object.assign(new Scalar(null), { range: key.range ?? null }) : this.#resolved(value)
    }))
    const merged = own
      .filter(({ key }) => isMergeKey(key))
      .flatMap(({ value }) => (isSeq(value) ? (value.items as Node[]) : [value]))
      .flatMap((node) => this.#pairsOf(this.#resolved(node), visited))
    const all = [...own.filter(({ key }) => !isMergeKey(key)), ...merged]
    return all.filter(({ key }, i) => !all.slice(0, i).some((other) => contentOf(other.key) === contentOf(key)))
  }

  /** Reads the map of the keys under `path`, all of which are optional. */
  map(node: Node, path: string): void {
    if (isMap(node)) {
      for (const pair of this.#pairsOf(node)) this.#pair(pair, path)
      return
    }
    // An empty section is the same as a missing one.
    if (isScalar(node) && node.value === null) return
    const hasSecrets = path === '' || keyNames.some((name) => name.startsWith(`${path}.`) && table[name].isSecret)
    this.#wrongShape(node, `${path || 'the file'} must be a map`, hasSecrets)
  }

  /** YAML reads whole lines as one text if the space after a colon is missing. So no text is shown. */
  #wrongShape(node: Node, rule: string, hasSecrets = false): undefined {
    const content = contentOf(node)
    const isHidden = isScalar(node) && (hasSecrets || typeof content === 'string')
    const hint = isHidden && /[:=]/.test(String(content)) ? ` ${pairAdvice}` : ''
    return this.fault(offsetOf(node), `${rule}, not ${isHidden ? 'a single value' : shown(content)}.${hint}`)
  }

  #pair(pair: ResolvedPair, path: string): void {
    const name = String(contentOf(pair.key))
    const full = path === '' ? name : `${path}.${name}`
    const children = childrenOf(path)
    if (!children.includes(name)) {
      // Sections that begin with x-, as in Compose files, or that an alias refers to, only hold shared values.
      const isShared = [...this.#anchored.values()].includes(pair.value) && nearest(name, children) === undefined
      if (path === '' && (name.startsWith('x-') || isShared)) return
      this.#unknown(pair, path, children)
      return
    }
    const node = pair.value
    if (!isKey(full)) {
      this.map(node, full)
      return
    }
    const { reader, isSecret } = table[full]
    const value = isList(reader) ? this.#list(pair, full, reader) : this.#value(node, full, reader, isSecret)
    if (value !== undefined) this.layer.set(full, { value, origin: this.#position(offsetOf(pair.key)) })
  }

  /** In `{ password:abc }` and `{ password: ab,c }`, YAML reads a secret or a part of it as a key without a value. */
  #unknown({ key, value }: ResolvedPair, path: string, known: readonly string[]): void {
    const [, name = '', rest] = /^([\w.-]*)(.*)$/s.exec(String(contentOf(key))) ?? []
    const meant = nearest(name, known)
    const lacksColon = key.range !== undefined && value.range === key.range
    const isName = lacksColon || rest !== '' ? known.includes(name) : withoutSecrets(name) === name
    const shownName = isName ? `${name}${rest === '' ? '' : '***'}` : '***'
    const others = meant === undefined ? `there are ${known.join(', ')}.` : `did you mean ${meant}?`
    const advice = isName && rest === '' ? '' : ` ${pairAdvice} Put a value with a comma in quotes.`
    this.fault(offsetOf(key), `there is no key ${path === '' ? '' : `${path}.`}${shownName}; ${others}${advice}`)
  }

  #value(node: Node, path: string, reader: Reader<unknown>, isSecret = false): unknown {
    const content = contentOf(node)
    if (!isSecret && hasSwallowedSecret(node))
      return this.fault(offsetOf(node), `the value of ${path} includes the setting of a secret. ${pairAdvice}`)
    const given = typeof content === 'string' && reader.read(content) === undefined ? speltValue(content) : content
    const value = reader.read(given)
    const not = isSecret ? secretFault(content) : shown(content)
    if (value === undefined) return this.fault(offsetOf(node), `${path} must be ${reader.what}, not ${not}.`)
    const note = reader.note?.(given)
    if (note !== undefined) this.notes.push(`${this.#position(offsetOf(node))}: ${path}: ${note}`)
    return value
  }

  #list(pair: ResolvedPair, path: string, { item }: ListReader<unknown>): readonly unknown[] | undefined {
    const node = pair.value
    if (isScalar(node) && node.value === null) return []
    if (!isSeq(node)) return this.#wrongShape(node, `${path} must be a list`)
    return (node.items as Node[]).flatMap((child, i) => this.#item(this.#resolved(child), `${path}[${i}]`, item) ?? [])
  }

  #item(node: Node, path: string, readers: Readonly<Record<string, Reader<unknown>>>): object | undefined {
    if (!isMap(node)) return this.#wrongShape(node, `${path} must be a map`)
    const names = Object.keys(readers)
    const faultsBefore = this.faults.length
    const values: Record<string, unknown> = {}
    for (const pair of this.#pairsOf(node)) {
      const name = String(contentOf(pair.key))
      const reader = names.includes(name) ? readers[name] : undefined
      if (reader === undefined) this.#unknown(pair, path, names)
      else values[name] = this.#value(pair.value, `${path}.${name}`, reader)
    }
    if (this.faults.length > faultsBefore) return undefined
    if (names.every((name) => values[name] !== undefined)) return values
    return this.fault(offsetOf(node), `${path} needs ${names.map((name) => `a ${name}`).join(' and ')}.`)
  }
}

const pairAdvice = 'Write each setting as "name: value", with a space after the colon.'

/** A line without such a space continues the value above it, if it is indented further. */
const hasSwallowedSecret = (node: Node): boolean =>
  isScalar(node) && node.type === Scalar.PLAIN && secretAssignment.test(/\s.*/s.exec(String(node.value))?.[0] ?? '')

function secretFault(content: unknown): string {
  if (content === null || content === '') return 'empty: a value that begins with # needs quotes'
  return typeof content === 'string' ? 'what it is' : 'what it is: put it in quotes'
}

const isMergeKey = (node: Node): boolean => isScalar(node) && node.source === '<<'
const offsetOf = (node: Node): number => node.range?.[0] ?? 0
function contentOf(node: Node): unknown {
  if (isScalar(node)) return node.value
  return isSeq(node) ? node.items.map((item) => (isScalar(item) ? item.value : {})) : isMap(node) ? {} : []
}

/** Some messages of the parser quote the text at which it has stopped. */
function withoutSource({ code, message }: YAMLError): string {
  if (code === 'BAD_DQ_ESCAPE') return 'a backslash in double quotes begins an escape: use single quotes'
  if (code === 'TAG_RESOLVE_FAILED') return tagFault
  return message.replace(/((?<=\w): |\n).*/s, '')
}
