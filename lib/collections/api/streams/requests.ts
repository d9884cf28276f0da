// The operations of streams in a backend (../backend.ts). Their arguments are in `flags.stream`, and ids are complete text.

/** The description of a stream. */
export interface StreamInfo {
  /** The number of entries. */
  readonly size: number
  /** The id of the oldest entry; undefined if there are no entries. */
  readonly firstId: string | undefined
  /** The highest id that was ever added, even if its entry is gone. New ids are higher. */
  readonly lastId: string
  /** The number of entries that were ever added. */
  readonly entriesAdded: number
  /** The number of consumer groups. */
  readonly groups: number
}

/** The description of a consumer group. */
export interface GroupInfo {
  readonly name: string
  /** The number of consumers. */
  readonly consumers: number
  /** The number of entries that were delivered and are not acknowledged. */
  readonly pending: number
  /** The group delivers the entries after this id. */
  readonly lastDeliveredId: string
  /** The number of entries that it has not delivered yet. After a `delete` or a start in the middle it may be unknown. */
  readonly lag: number | undefined
}

/** The description of a consumer. */
export interface ConsumerInfo {
  readonly name: string
  /** The number of entries that it has got and that are not acknowledged. */
  readonly pending: number
  /** The time since it last got entries or read its pending ones. */
  readonly idleMs: number
}

/** An entry that a group has delivered, and that is not acknowledged. */
export interface PendingEntry {
  readonly id: string
  /** The name of the consumer that has it. */
  readonly consumer: string
  /** The time since its last delivery. */
  readonly idleMs: number
  /** How often it was delivered. */
  readonly deliveries: number
}

/** An entry with its fields and values in turn. A pending entry that was deleted has none. @internal */
export type Row = readonly [id: string, fields: readonly Buffer[]]

/** @internal */
export interface StreamArguments {
  readonly group?: string
  readonly consumer?: string | undefined
  /** Of a new entry. */
  readonly id?: string | undefined
  /** The number of entries that a trim keeps, or the lowest id. */
  readonly keep?: number | string
  readonly isApproximate?: boolean
  /** The inclusive bounds of a range. */
  readonly first?: string
  readonly last?: string
  /** A group takes `$` for the last id of its stream. */
  readonly after?: string | undefined
  /** Undefined for all. Only a range takes 0. */
  readonly limit?: number | undefined
  readonly idleMs?: number
}

/** Besides these, a stream has `size`, and `range` with `first`, `last` and `limit`. @internal */
export interface StreamReads {
  /** `after`, `limit`. It may wait. */
  readAfter: readonly Row[]
  streamInfo: StreamInfo | undefined
  groups: GroupInfo[]
  /** `group`. */
  consumers: ConsumerInfo[]
  /** `group`, a range, `idleMs`, and perhaps `consumer`. */
  pending: PendingEntry[]
}

/** Besides these, a stream has `clear`. @internal */
export interface StreamWrites {
  /** Fields and values in turn; perhaps `id` and `keep` → the id. */
  addEntry: string
  /** Ids → how many existed. */
  deleteEntries: number
  /** `keep` → how many were removed. */
  trimEntries: number
  /** `group`, `after` → whether it is new. */
  createGroup: boolean
  /** `group`, `after`. */
  moveGroup: undefined
  /** `group` → whether it existed. */
  deleteGroup: boolean
  /** `group`, `consumer` → the number of its pending entries. */
  deleteConsumer: number
  /** `group`, `consumer`, `limit`. With `after` these are its pending entries; without it new ones, and it may wait. */
  deliver: readonly Row[]
  /** Ids; `group` → how many were pending. */
  acknowledge: number
  /** Ids; `group`, `consumer`, `idleMs`. */
  claim: readonly Row[]
}

/** The message for a group that is missing. The key is as it appears in messages. @internal */
export const noGroupText = (key: string, group: string): string =>
  `The key ${key} has no stream with the consumer group '${group.slice(0, 200)}'. Call create() of the group first.`

/** The message for an entry whose id is too low. `id` is undefined if the stream has to choose it. @internal */
export const lowIdText = (key: string, id: string | undefined): string =>
  id === undefined
    ? `The stream ${key} has used its highest possible id. Add to another stream, or delete the key.`
    : `The id ${id} is not above the last id of the stream ${key}. Give a higher id, or none.`
