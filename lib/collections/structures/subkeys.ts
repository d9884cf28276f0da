// The subkeys of large collections. They lie in the system space, under the id of their collection:
//
//   0x01 · id · 0x00 · number u48        a page, or a long item (pages.ts)
//   0x01 · id · 0x01 · hash · member     a field or member (members.ts)
//   0x01 · id · 0x02 · hash · field      the expiry time of a field (field-expiry/field-times.ts)
//   0x02 · id                            the owner: length of the space's name u8 · that name · the key of the head
//   0x03 · time u48 · random token       the timer of a hash in which fields expire, also a packed one; its value is
//                                        like an owner's. It is valid while the head names it
//
// An id is random, so it is unique across databases and restores. Subkeys know neither key nor space, so a
// collection changes both by a new head and a new owner. Every batch that writes subkeys also writes the head or
// the owner.
import type { Range } from '../../base/source.ts'
import { idBytes } from './head.ts'
import { copy, int32At, numberBytes, uint48At, writeUint48 } from './items.ts'
import { allocateKey } from './memory.ts'
import type { CollectionStore } from './store.ts'

export const subkeyPrefix = 1
export const ownerPrefix = 2
export const timerPrefix = 3
export const subkeyKinds = { page: 0, member: 1, fieldTime: 2 } as const
export const subkeyPrefixBytes = 2 + idBytes

/** Whether a key of the system space belongs to a collection. */
export const isSubkey = (key: Uint8Array): boolean =>
  key[0] === subkeyPrefix || key[0] === ownerPrefix || key[0] === timerPrefix

export const isOwnerKey = (key: Uint8Array): boolean => key[0] === ownerPrefix

export const idOfSubkey = (key: Uint8Array): Uint8Array => key.subarray(1, 1 + idBytes)

export const isMemberKey = (key: Uint8Array): boolean =>
  key[0] === subkeyPrefix && key[subkeyPrefixBytes - 1] === subkeyKinds.member

/** The hash in the key of a member, as a signed integer. */
export const hashIn = (key: Uint8Array): number => int32At(key, subkeyPrefixBytes)

/** A key whose last `restBytes` bytes the caller has to fill. */
export function subkeyOf(id: Uint8Array, kind: number, restBytes: number): Buffer {
  const key = allocateKey(subkeyPrefixBytes + restBytes)
  key[0] = subkeyPrefix
  key[copy(id, 0, idBytes, key, 1)] = kind
  return key
}

export const subkeysOfKind = (id: Uint8Array, kind: number): Required<Range> => ({
  gte: subkeyOf(id, kind, 0),
  lt: subkeyOf(id, kind + 1, 0)
})

export interface Owner {
  readonly id: Buffer
  readonly spaceName: string
  readonly key: Buffer
}

export const allOwners: Required<Range> = { gte: Buffer.of(ownerPrefix), lt: Buffer.of(ownerPrefix + 1) }

export const allSubkeys: Required<Range> = { gte: Buffer.of(subkeyPrefix), lt: Buffer.of(subkeyPrefix + 1) }

export const ownerKey = (id: Uint8Array): Buffer => Buffer.concat([allOwners.gte, id])

export function putOwner(store: CollectionStore, id: Uint8Array, key: Uint8Array, flags: number): void {
  store.putSubkey(ownerKey(id), ownerValue(store.spaceName, key), flags)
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
export function ownsSubkeys(store: CollectionStore, key: Uint8Array, id: Uint8Array): boolean {
  const stored = store.getSubkey(ownerKey(id), true)
  const owner = stored && ownerOf(ownerKey(id), stored)
  return owner?.spaceName === store.spaceName && owner.key.equals(key)
}

export const allTimers: Required<Range> = { gte: Buffer.of(timerPrefix), lt: Buffer.of(timerPrefix + 1) }

const tokenAt = 1 + numberBytes
export const tokenBytes = 10
export const timerKeyBytes: number = tokenAt + tokenBytes

export const isTimerKey = (key: Uint8Array): boolean => key[0] === timerPrefix

/** Without a token, it is below all timers of that time. */
export function timerKey(timeMs: number, token?: Uint8Array): Buffer {
  const key = allocateKey(token === undefined ? tokenAt : timerKeyBytes)
  key[0] = timerPrefix
  writeUint48(key, 1, Math.max(0, Math.min(Math.floor(timeMs), 2 ** 48 - 1)))
  if (token !== undefined) key.set(token, tokenAt)
  return key
}

export const timeOfTimer = (key: Uint8Array): number => uint48At(key, 1)

export const tokenOf = (timer: Buffer): Buffer => timer.subarray(tokenAt)

/** Up to this number, subkeys are deleted one by one, because many deleted ranges slow down reads. */
export const fewSubkeysMax = 32

export const allSubkeysOf = (id: Uint8Array): Required<Range> => ({
  gte: subkeyOf(id, 0, 0),
  lt: subkeyOf(id, 0xff, 0)
})

/** One range and the owner, however large the collection is. */
export function deleteAllSubkeys(store: Pick<CollectionStore, 'deleteSubkeys' | 'delSubkey'>, id: Uint8Array): void {
  store.deleteSubkeys(allSubkeysOf(id))
  store.delSubkey(ownerKey(id))
}
