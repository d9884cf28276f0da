// The result of a comparison of the source and the target.

export type Difference = 'missing' | 'extra' | 'type' | 'expiry' | 'value'

export type Extent = 'sample' | 'full'

export interface Comparison {
  readonly extent: Extent
  keys: number
  /** The keys of which only the type, the length and the expiry time were compared. */
  largeKeys: number
  differences: number
  /** The first differences. */
  readonly examples: { readonly database: number; readonly key: string; readonly difference: Difference }[]
}

/** DUMP of a larger key would block the source for too long. */
export const dumpedBytesMax: number = 16 * 2 ** 20
