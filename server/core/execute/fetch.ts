// The fetch stage: reads the keys and members that the next requests declare, with one call of the engine for the keys
// and one for the members. Such a call overlaps the waits for memory of all its keys. It never waits for the disk.
//
// The entries come from the source beneath the workspace, so no write and no rollback outdates them. A command that asks
// for its key still looks at the writes of the workspace first.

import { type Entries, type Entry, KeyList, type Source, tableHash } from '../../../lib/internal/base.ts'
import { idOf, MemberKeys } from '../../../lib/internal/collections.ts'
import type { Workspace } from '../../../lib/internal/workspace.ts'
import type { AdmittedRequest } from '../commands/base/command.ts'
import { systemDatabase } from '../store/store.ts'

/** The number of requests that are fetched together. It bounds the lookups that are wasted when a job ends early. */
export const fetchedMax = 64
/** For fewer requests, single lookups take less time. */
export const fetchedMin = 3
/** A longer key is not worth a copy. */
const keyBytesMax = 256

/** What was fetched for one request. An entry is null if the command has to read it. Keys are compared by identity. */
export interface Fetched {
  readonly database: number
  readonly key: Buffer | undefined
  readonly member: Buffer | undefined
  entry: Entry | undefined | null
  /** The id of the stored collection, if its member was looked up. */
  id: Uint8Array | undefined
  memberEntry: Entry | undefined | null
  /** The keys of the last lookup in which it took part, and its position among them. */
  keys: KeyList | undefined
  position: number
  /** The `tableHash` of the key, if it was looked up; otherwise -1. */
  hash: number
  /** The key of the member's entry, once a command has needed it. */
  memberKey: Buffer | undefined
}

const unfetched = (database: number, key?: Buffer, member?: Buffer): Fetched => ({
  database,
  key,
  member,
  entry: null,
  id: undefined,
  memberEntry: null,
  keys: undefined,
  position: 0,
  hash: -1,
  memberKey: undefined
})

export const nothingFetched: Fetched = unfetched(-1)

/** What a request will read, without the entries. */
export function declaredBy({ command, args, reply }: AdmittedRequest, database: number): Fetched {
  if (!command.readsKey || reply !== undefined || (args[0] as Buffer).length > keyBytesMax) return nothingFetched
  const { memberAt } = command
  const member = memberAt === undefined ? undefined : args[memberAt < 0 ? args.length + memberAt : memberAt]
  const isShort = member !== undefined && member.length <= MemberKeys.inKeyBytesMax
  return unfetched(database, args[0], isShort ? member : undefined)
}

/** Fills in the entries. All requests are of one database. */
export function fetchAll(all: readonly Fetched[], workspace: Workspace): void {
  if (all.length < fetchedMin) return
  const { source, space } = workspace.beneath((all[0] as Fetched).database)
  const keys = new Array<Buffer>(all.length)
  let count = 0
  let hash = 0
  let memberBytes = 0
  for (let i = 0; i < all.length; i++) {
    const one = all[i] as Fetched
    // The decoder gives consecutive requests on one key the same Buffer, and they share its lookup.
    if (count === 0 || keys[count - 1] !== one.key) {
      const key = one.key as Buffer
      keys[count++] = key
      hash = tableHash(key, 0, key.length)
    }
    one.hash = hash
    one.position = count - 1
    if (one.member !== undefined) memberBytes += MemberKeys.baseBytes + one.member.length
  }
  keys.length = count
  const entries = source.getMany?.(space, KeyList.of(keys))
  if (entries === undefined) return
  for (let i = 0; i < all.length; i++) (all[i] as Fetched).entry = entries[(all[i] as Fetched).position]
  if (memberBytes > 0) fetchMembers(all, memberBytes, source)
}

/** Only the members of large collections have entries of their own. */
function fetchMembers(all: readonly Fetched[], bytesMax: number, source: Source): void {
  let keys: KeyList | undefined
  let head: Entry | undefined
  let writer: MemberKeys | undefined
  for (let i = 0, end = 0; i < all.length; i++) {
    const one = all[i] as Fetched
    const { entry, member } = one
    if (member === undefined || entry?.isTyped !== true) continue
    if (entry !== head) {
      const id = idOf(entry.value)
      writer = id && new MemberKeys(id)
      head = entry
    }
    if (writer === undefined) continue
    keys ??= new KeyList(all.length, bytesMax)
    one.id = writer.id
    one.keys = keys
    one.position = keys.count
    end += writer.write(keys.words, keys.offset + end, member)
    keys.add(end)
  }
  const entries: Entries | undefined = keys && source.getMany?.(systemDatabase, keys)
  if (entries === undefined) return
  for (let i = 0; i < all.length; i++) {
    const one = all[i] as Fetched
    if (one.id !== undefined) one.memberEntry = entries[one.position]
  }
}
