// Preview: the target of `varve import --dry-run`. It keeps the first entries as they would be stored, and writes
// nothing.
import { jsonEntry, jsonPart, printable } from '../../tooling/connection/range.ts'
import { type FileEntry, isFirstPart } from './entry.ts'
import { type Item, isCommand, isEntry } from './read.ts'
import type { FileCommand } from './read-redis.ts'
import type { Target } from './targets/target.ts'

const shownMax = 5

export class Preview implements Target {
  stored = 0
  readonly failure = undefined
  readonly #items: (FileEntry | FileCommand)[] = []

  room(): undefined {}

  send(item: Item): void {
    if (isEntry(item) ? !isFirstPart(item) : !isCommand(item)) return
    this.stored++
    if (this.#items.length < shownMax) this.#items.push(item as FileEntry | FileCommand)
  }

  async drain(): Promise<void> {}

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

function jsonOf({ key, value, expiresAt, space, db, part }: FileEntry): string {
  const json =
    part === undefined
      ? jsonEntry({ key: Buffer.from(key as string), value: Buffer.from(value as string), expiresAt })
      : jsonPart(Buffer.from(key as string), { ...part, elements: part.elements.slice(0, shownMax) }, expiresAt)
  const place = space !== undefined ? `"space":${JSON.stringify(space)},` : db ? `"db":${db},` : ''
  return `{${place}${json.slice(1)}`
}

function quoted(word: Buffer): string {
  const text = printable(word)
  return /^[^\s"'\\]+$/.test(text) ? text : `"${text.replaceAll('"', '\\"')}"`
}
