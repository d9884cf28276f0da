// The reply of VARVE.SHARDS CHECK: the requests that have used several slots.

export const examplesMax = 3

export interface CrossSlotCount {
  readonly command: string
  count: number
  /** The beginnings of two keys of one request, as printable text. */
  readonly examples: (readonly [string, string])[]
}

export interface CrossSlotReport {
  /** Changes whenever the counts begin at 0. */
  readonly id: string
  readonly commands: readonly CrossSlotCount[]
}
