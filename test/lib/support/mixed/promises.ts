// The guarantees that a mixed run checks, and the error for a violation.
export type Promised =
  | 'the database equals the model'
  | 'a mirror equals the database'
  | 'a feed continues while its history is kept'
  | 'an index equals a scan'
  | 'a unique index refuses exactly the duplicates'
  | 'a declared index holds or rejects'
  | 'calls keep their order'
  | 'a transaction is serializable'
  | 'stored options stay in force'
  | 'a cache keeps its bound'
  | 'the files follow the data'
  | 'an archive restores its moments'
  | 'a tool does its work'
  | 'another store stays unchanged'
  | 'no call fails'

export class Violation extends Error {
  readonly promised: Promised

  constructor(promised: Promised, sentence: string) {
    super(sentence)
    this.promised = promised
  }
}

export function check(promised: Promised, holds: boolean, sentence: string): void {
  if (!holds) throw new Violation(promised, sentence)
}

/** Names the first difference of two lists. */
export function differenceOf(found: readonly unknown[], wanted: readonly unknown[]): string | undefined {
  const at = (found.length > wanted.length ? found : wanted).findIndex((_, i) => found[i] !== wanted[i])
  const shown = (item: unknown): string => (item === undefined ? 'nothing' : `"${String(item).slice(0, 160)}"`)
  return at < 0 ? undefined : `item ${at} is ${shown(found[at])} instead of ${shown(wanted[at])}`
}

export function checkSame(
  promised: Promised,
  what: string,
  found: readonly unknown[],
  wanted: readonly unknown[]
): void {
  const difference = differenceOf(found, wanted)
  check(promised, difference === undefined, `${what}: ${difference}.`)
}

export const codeOf = (error: unknown): unknown => (error as { code?: unknown } | undefined)?.code
