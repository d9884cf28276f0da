// Report: what an import assumed about its file, what it left out, and what it kept although it may be a mistake. The
// command prints it at its end, so that no decision of the importer stays hidden.

/** Lines of the file for which the same was done. */
export interface Counted {
  /** A noun in the plural, such as "blank rows". */
  readonly what: string
  readonly count: number
  /** The first of these lines. */
  readonly line?: number
  /** In a file without lines, the first of the keys. */
  readonly key?: string
}

/** A line, or a key as it is shown. */
export type LineOrKey = number | string

export class Report {
  readonly #assumed = new Set<string>()
  readonly #skipped = new Map<string, Counted>()
  readonly #kept = new Map<string, Counted>()

  /** Adds a full sentence about how the file was read. The same sentence is kept once. */
  assume(sentence: string): void {
    this.#assumed.add(sentence)
  }

  /** Counts something that is not imported. */
  skip(what: string, place: LineOrKey, count = 1): void {
    add(this.#skipped, what, place, count)
  }

  /** Counts something unusual that is imported as it is. */
  note(what: string, place: LineOrKey): void {
    add(this.#kept, what, place, 1)
  }

  /** The report as sentences for people. */
  get sentences(): readonly string[] {
    return [
      ...this.#assumed,
      ...[...this.#skipped.values()].map((each) => `Skipped ${sentenceOf(each)}`),
      ...[...this.#kept.values()].map((each) => `Kept ${sentenceOf(each)}`)
    ]
  }

  /** The report for programs. Empty lists are left out. */
  get json(): Readonly<Record<string, readonly unknown[]>> {
    const lists = { assumed: [...this.#assumed], skipped: [...this.#skipped.values()], kept: [...this.#kept.values()] }
    return Object.fromEntries(Object.entries(lists).filter(([, list]) => list.length > 0))
  }
}

const sentenceOf = ({ what, count, line, key }: Counted): string =>
  `${what}: ${count}, the first ${key === undefined ? `in line ${line}` : `is ${key}`}.`

function add(counted: Map<string, Counted>, what: string, place: LineOrKey, count: number): void {
  const known = counted.get(what) ?? {
    what,
    count: 0,
    ...(typeof place === 'number' ? { line: place } : { key: place })
  }
  counted.set(what, { ...known, count: known.count + count })
}
