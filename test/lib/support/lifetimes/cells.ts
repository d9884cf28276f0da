// The matrix of lifetimes: its four dimensions, the variant of each cell, and the sample that CI runs.

/**
 * keys.ts has the orders of keys, lifetime.ts names the data set of each removal, and loads.ts has the loads. A `tight`
 * disk has 1.5 times the size of the data, and a `full` one is filled before the first removal.
 */
const dimensions = {
  keys: ['rising', 'falling', 'random', 'prefixes'],
  removal: ['del', 'range', 'space', 'ttl', 'overwrite', 'collection', 'stream'],
  load: ['busy', 'bursts', 'idle', 'short'],
  disk: ['ample', 'tight', 'full']
} as const

/** With `values`, all values are in value files. `index` has a secondary index. `member` is a member of a cluster. */
const variants = ['plain', 'values', 'index', 'member'] as const

export type KeyOrder = (typeof dimensions.keys)[number]
export type Removal = (typeof dimensions.removal)[number]
export type Load = (typeof dimensions.load)[number] | 'batches'
export type DiskSize = (typeof dimensions.disk)[number]
export type Variant = (typeof variants)[number]

export interface Cell {
  /** The five values, as in `rising-range-busy-ample-plain`. */
  readonly name: string
  readonly keys: KeyOrder
  readonly removal: Removal
  readonly load: Load
  readonly disk: DiskSize
  readonly variant: Variant
}

/** Lists and streams have no index. A member takes only plain writes here, and a server has no short runs. */
function variantsOf(removal: Removal, load: Load): readonly Variant[] {
  if (removal === 'collection' || removal === 'stream') return ['plain', 'values']
  return removal === 'space' || load === 'short' ? ['plain', 'values', 'index'] : variants
}

function cellOf(values: Omit<Cell, 'name'>): Cell {
  const { keys, removal, load, disk, variant } = values
  return { name: [keys, removal, load, disk, variant].join('-'), ...values }
}

/** The variants take turns along each dimension, so each of them meets each value that it can be combined with. */
const product: readonly Cell[] = dimensions.keys.flatMap((keys, k) =>
  dimensions.removal.flatMap((removal, r) =>
    dimensions.load.flatMap((load, l) =>
      dimensions.disk.map((disk, d) => {
        const possible = variantsOf(removal, load)
        const variant = possible[(k + 3 * r + l + d + 1) % possible.length] as Variant
        return cellOf({ keys, removal, load, disk, variant })
      })
    )
  )
)

/** The load `batches` tests the sweeps of an index, so it has only the cells that need them. */
export const cells: readonly Cell[] = [
  ...product,
  ...dimensions.keys.map((keys) => cellOf({ keys, removal: 'range', load: 'batches', disk: 'ample', variant: 'index' }))
]

export const hasSortedKeys = ({ keys }: Cell): boolean => keys === 'rising' || keys === 'falling'

/** The names of the cells that CI runs. */
export const sample: readonly string[] = [
  // Writes never pause while old ranges or spaces are removed.
  'rising-range-busy-ample-plain',
  'rising-space-idle-ample-plain',
  'rising-range-batches-ample-index',
  // The oldest entries are removed from a full disk.
  'rising-range-idle-full-plain',
  // Large values are overwritten.
  'random-overwrite-bursts-tight-values'
]
