// Preview: the target of `varve import --dry-run`. It keeps the first entries as they would be stored, and writes
// nothing.
import { jsonEntry, jsonPart, printable } from '../support/range.ts'
import { type FileEntry, isFirstPart } from './entry.ts'
import { type Item, isCommand } from './read.ts'
import type { Target } from './targets.ts'

const shownMax = 5

export class Preview implements Target {
  stored = 0
  readonly failure = undefined
  readonly #items: Item[] = []

  async room(): Promise<void> {}

  send(item: Item): void {
    if (!isCommand(item) && !isFirstPart(item)) return
    this.stored++
    if (this.#items.length < shownMax) this.#items.push(item)
  }

  async settled(): Promise<void> {}

  /** The first entries as lines of JSON, or the first commands with the quotes of `varve shell`. */
  get lines(): readonly string[] {
    return this.#items.map((item) => (isCommand(item) ? item.words.map(quoted).join(' ') : jsonOf(item)))
  }

  get first(): readonly unknown[] {
    return this.#items.map((item) =>
      isCommand(item) ? item.words.map(quoted).join(' ') : (JSON.parse(jsonOf(item)) as unknown)
    )
  }
}

function jsonOf({ key, value, expiresAt, space, part }: FileEntry): string {
  if (part !== undefined)
    return jsonPart(Buffer.from(key as string), { ...part, elements: part.elements.slice(0, shownMax) }, expiresAt)
  const json = jsonEntry({ key: Buffer.from(key as string), value: Buffer.from(value as string), expiresAt })
  return space === undefined ? json : JSON.stringify({ space, ...JSON.parse(json) })
}

function quoted(word: Buffer): string {
  const text = printable(word)
  return /^[^\s"'\\]+$/.test(text) ? text : `"${text.replaceAll('"', '\\"')}"`
}
