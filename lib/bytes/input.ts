// The types that callers may pass as keys and values.

/**
 * The accepted input for a key or value type: any Uint8Array in place of a Buffer, and the type itself otherwise.
 * `Given` is always part of the union, so that a value of a generic type parameter is accepted.
 */
export type Input<Given> = Given | (Given extends Buffer ? Uint8Array : never)

/** A bound of a range. It need not be a possible key: it may be any string or number, or only the first columns. */
export type Bound<Wanted> = Wanted extends string
  ? string
  : Wanted extends number
    ? number
    : Wanted extends readonly [infer First, ...infer Rest]
      ? readonly [] | readonly [Bound<First>, ...Extract<Bound<Rest>, readonly unknown[]>]
      : Wanted

/** What a range takes as a bound or a prefix, for keys of this type. */
export type RangeKey<Key> = Input<Key> | Bound<Key>
