// The reply of VARVE.SHARDS CHECK: the requests that shards would refuse or divide.

const examplesMax = 3

/** `advice` in server/cli/shards/check.ts explains each of them. */
export type Obstacle =
  'slots' | 'undeclared' | 'noCluster' | 'noEpoch' | 'sequence' | 'sentinel' | 'notAlone' | 'oneShard' | 'divided'

export interface CrossSlotCount {
  readonly command: string
  readonly cause: Obstacle
  count: number
  /** The beginnings of up to two keys of one request, as printable text. */
  readonly examples: (readonly string[])[]
}

export interface UniqueIndex {
  readonly database: number
  readonly name: string
}

export interface CrossSlotReport {
  /** Changes whenever the counts begin at 0. */
  readonly id: string
  readonly commands: readonly CrossSlotCount[]
  readonly uniqueIndexes?: readonly UniqueIndex[]
}

export const uniqueIndexText = ({ database, name }: UniqueIndex): string =>
  `The index "${name}" of database ${database} is unique. Shards refuse that, because a write cannot check the keys of ` +
  'other shards. Drop the index, or declare it without "unique".'

export function addExample({ examples }: CrossSlotCount, keys: readonly string[]): void {
  if (examples.length < examplesMax && !examples.some(([a, b]) => a === keys[0] && b === keys[1])) examples.push(keys)
}
