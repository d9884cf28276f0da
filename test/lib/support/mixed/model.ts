// The model of the mixed test: what a database must contain, and which writes a unique index must refuse.
import type { OpenOptions } from '../../../../lib/index.ts'

export interface Person {
  readonly email: string
  readonly nick: string
  readonly born: number
  readonly tags: readonly string[]
  readonly address?: { readonly city: string }
  readonly text: string
}

export interface Entry {
  readonly text: string
  /** Undefined if the text is not JSON. */
  readonly person: Person | undefined
  readonly expiresAt: number | undefined
}

export type Entries = ReadonlyMap<string, Entry>

export interface SpaceState {
  readonly entries: Entries
  /** The names of the stored indexes. */
  readonly indexes: readonly string[]
  readonly compression: string | undefined
  /** Only in the default space: the names of the recorded steps of `migrate`. */
  readonly migrations?: readonly string[]
}

/** The spaces that exist, by name. */
export type State = ReadonlyMap<string, SpaceState>

export const storedNames = ['historyBytes', 'logExpiries', 'compression', 'largeValueBytes', 'tableBytes'] as const
export type Stored = Pick<OpenOptions, (typeof storedNames)[number]>

export type Operation = { readonly space: string } & (
  | { readonly type: 'put'; readonly key: string; readonly entry: Entry }
  | { readonly type: 'del'; readonly key: string }
  | { readonly type: 'deleteRange'; readonly gte: string; readonly lt: string }
)

export type Term = string | number | readonly [string, number]

export interface Index {
  readonly name: string
  readonly unique: boolean
  /** Fields, or a function. */
  readonly source: string | readonly string[] | ((person: Person) => Term)
  readonly termsOf: (person: Person) => readonly Term[]
}

/** Only `notes` has values that are not JSON, and so it has no indexes by function. */
export const spaceNames = ['', 'people', 'notes'] as const

export const fieldIndexes: readonly Index[] = [
  { name: 'email', unique: true, source: 'email', termsOf: ({ email }) => [email] },
  { name: 'tags', unique: false, source: 'tags', termsOf: ({ tags }) => tags },
  {
    name: 'place',
    unique: false,
    source: ['address.city', 'born'],
    termsOf: ({ address, born }) => (address === undefined ? [] : [[address.city, born]])
  }
]

const byFunction = (name: string, unique: boolean, source: (person: Person) => Term): Index => ({
  name,
  unique,
  source,
  termsOf: (person) => [source(person)]
})

/**
 * The functions of `nick` differ only in their source text. Those of `year` have the same text and disagree on every
 * entry, so a sample of any size tells them apart.
 */
export const functionIndexes: readonly Index[] = [
  byFunction('nick', true, (person) => person.nick),
  byFunction('nick', true, ({ nick }) => nick),
  ...[0, 100].map((offset) => byFunction('year', false, (person) => person.born + offset))
]

const emptySpace: SpaceState = { entries: new Map(), indexes: [], compression: undefined }
export const emptyState: State = new Map([['', emptySpace]])
export const spaceIn = (state: State, name: string): SpaceState => state.get(name) ?? emptySpace

export const withSpace = (state: State, name: string, change: Partial<SpaceState>): State =>
  new Map(state).set(name, { ...spaceIn(state, name), ...change })

export function entryOf(text: string, expiresAt: number | undefined): Entry {
  return { text, person: text.startsWith('{') ? JSON.parse(text) : undefined, expiresAt }
}

export const isLive = ({ expiresAt }: Entry): boolean => expiresAt === undefined || expiresAt > Date.now()
export const compare = <Part>(a: Part, b: Part): number => (a < b ? -1 : Number(a > b))
export const sorted = (entries: Entries): [string, Entry][] => [...entries].sort(([a], [b]) => compare(a, b))

/** The entries that have not expired, in the order of their keys. */
export const liveIn = (state: State, name: string): [string, Entry][] =>
  sorted(spaceIn(state, name).entries).filter(([, entry]) => isLive(entry))

/** The state without the entries that have expired. */
export const withoutExpired = (state: State): State =>
  new Map([...state].map(([name, space]) => [name, { ...space, entries: new Map(liveIn(state, name)) }]))

export const lineOf = ([key, { text, expiresAt }]: [string, Entry]): string => `${key} ${expiresAt ?? '-'} ${text}`

export function applyTo(entries: Map<string, Entry>, operation: Operation): void {
  if (operation.type === 'put') entries.set(operation.key, operation.entry)
  else if (operation.type === 'del') entries.delete(operation.key)
  else for (const key of entries.keys()) if (key >= operation.gte && key < operation.lt) entries.delete(key)
}

export function applied(state: State, operations: readonly Operation[]): State {
  let next = state
  for (const name of new Set(operations.map(({ space }) => space))) {
    const entries = new Map(spaceIn(state, name).entries)
    for (const operation of operations) if (operation.space === name) applyTo(entries, operation)
    next = withSpace(next, name, { entries })
  }
  return next
}

/** The terms of one index have one type, and their numbers have four digits. So their texts sort as they do. */
export const textOfTerm = (term: Term): string => String(term)

/** The rows of an index in its order, found by a scan. */
export function rowsOf(state: State, space: string, index: Index): { term: Term; key: string }[] {
  return liveIn(state, space)
    .flatMap(([key, { person }]) => (person === undefined ? [] : index.termsOf(person).map((term) => ({ term, key }))))
    .sort((a, b) => compare(textOfTerm(a.term), textOfTerm(b.term)))
}

/** The rows whose term occurs more than once. */
export function duplicatesOf(state: State, space: string, index: Index): string[] {
  const rows = rowsOf(state, space, index)
  return rows
    .filter(({ term }, i) => term === rows[i - 1]?.term || term === rows[i + 1]?.term)
    .map(({ term, key }) => `${term} ${key}`)
}

/** Whether a write adds a duplicate. Those from the time before the index may stay. */
export function addsDuplicate(before: State, after: State, space: string, index: Index): boolean {
  if (!index.unique || before.get(space) === after.get(space)) return false
  const old = new Set(duplicatesOf(before, space, index))
  return duplicatesOf(after, space, index).some((row) => !old.has(row))
}
