// The parts of large collections. They lie in the system space, under the id of their collection:
//
//   0x01 · id · 0x00 · number u48        a page, or a long item (pages.ts)
//   0x01 · id · 0x01 · hash · member     a field or member (members.ts)
//   0x02 · id                            the owner: length of the space's name u8 · that name · the key of the head
//
// An id is random, so it is unique across databases and restores. Parts know neither key nor space, so a collection
// changes both by a new head and a new owner. Every batch that writes parts also writes the head or the owner.
import type { Range } from '../../base/source.ts'
import { idBytes } from './head.ts'
import { copy } from './items.ts'
import { allocateKey } from './memory.ts'
import type { CollectionStore } from './store.ts'

const [partPrefix, ownerPrefix] = [1, 2]
export const partKinds = { page: 0, member: 1 } as const
export const partPrefixBytes = 2 + idBytes

/** Whether a key of the system space belongs to a collection. */
export const isPartKey = (key: Uint8Array): boolean => key[0] === partPrefix || key[0] === ownerPrefix

export const isOwnerKey = (key: Uint8Array): boolean => key[0] === ownerPrefix

/** The id in the key of a part or an owner. */
export const idOfPart = (key: Uint8Array): Uint8Array => key.subarray(1, 1 + idBytes)

export const isMemberKey = (key: Uint8Array): boolean =>
  key[0] === partPrefix && key[partPrefixBytes - 1] === partKinds.member

/** A key whose last `restBytes` bytes the caller has to fill. */
export function partKey(id: Uint8Array, kind: number, restBytes: number): Buffer {
  const key = allocateKey(partPrefixBytes + restBytes)
  key[0] = partPrefix
  key[copy(id, 0, idBytes, key, 1)] = kind
  return key
}

export const partsOfKind = (id: Uint8Array, kind: number): Required<Range> => ({
  gte: partKey(id, kind, 0),
  lt: partKey(id, kind + 1, 0)
})

export interface Owner {
  readonly id: Buffer
  readonly spaceName: string
  readonly key: Buffer
}

export const allOwners: Required<Range> = { gte: Buffer.of(ownerPrefix), lt: Buffer.of(ownerPrefix + 1) }

export const allParts: Required<Range> = { gte: Buffer.of(partPrefix), lt: Buffer.of(partPrefix + 1) }

export const ownerKey = (id: Uint8Array): Buffer => Buffer.concat([allOwners.gte, id])

export function putOwner(store: CollectionStore, id: Uint8Array, key: Uint8Array, flags: number): void {
  store.putPart(ownerKey(id), ownerValue(store.spaceName, key), flags)
}

export function ownerValue(spaceName: string, key: Uint8Array): Buffer {
  const name = Buffer.from(spaceName)
  return Buffer.concat([Buffer.of(name.length), name, key])
}

export function ownerOf(key: Buffer, value: Buffer): Owner {
  const end = 1 + (value[0] ?? 0)
  return { id: key.subarray(1), spaceName: value.toString('utf8', 1, end), key: value.subarray(end) }
}

/** Whether the owner record of the id names this key in the space of the store. */
export function ownsParts(store: CollectionStore, key: Uint8Array, id: Uint8Array): boolean {
  const stored = store.getPart(ownerKey(id), true)
  const owner = stored && ownerOf(ownerKey(id), stored)
  return owner?.spaceName === store.spaceName && owner.key.equals(key)
}

/** Up to this number, parts are deleted one by one, because many deleted ranges slow down reads. */
export const fewPartsMax = 32

export const allPartsOf = (id: Uint8Array): Required<Range> => ({ gte: partKey(id, 0, 0), lt: partKey(id, 0xff, 0) })

/** One range and the owner, however large the collection is. */
export function deleteAllParts(store: Pick<CollectionStore, 'deleteParts' | 'delPart'>, id: Uint8Array): void {
  store.deleteParts(allPartsOf(id))
  store.delPart(ownerKey(id))
}
