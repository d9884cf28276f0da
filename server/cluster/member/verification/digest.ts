// The digest of a member: SHA-256 over the keys, values, kinds and expiry times of all its spaces, as a snapshot shows
// them. It does not depend on how the entries are spread over tables, which differs between members.
import { createHash, type Hash } from 'node:crypto'
import type { Snapshot, Space } from '../../../../lib/index.ts'
import type { Pair } from '../../../../lib/internal/base.ts'
import { allTimers } from '../../../../lib/internal/collections.ts'
import { recordPrefix } from '../../../../lib/internal/indexes.ts'
import type { Member } from '../../../../lib/internal/member.ts'

export interface DigestProgress {
  /** The entries of clients that were read so far. */
  entries: number
  /** Throws to end the work. */
  readonly check: () => void
}

const spacePrefix = 'space:'
const entriesAtOnce = 64
/** Is added to the length of the head of a collection. No value is that long. */
const headMark = 2 ** 31
/** The event loop continues after this many bytes. */
const sliceBytes = 256 << 10

export async function digestOf(member: Member, snapshot: Snapshot, progress: DigestProgress): Promise<string> {
  const { database } = member
  const digest = new Digest()
  // Iterators do not return expiry times, which cost a lookup for each entry.
  const hasExpiry = member.mayExpireBy(Number.MAX_SAFE_INTEGER)
  const spaces: Space<Buffer, Buffer>[] = [database]
  const indexes: Space<Buffer, Buffer>[] = []
  const subkeysEnd = Buffer.from(allTimers.lt)
  let internalEntries = 0
  for await (const [key, value] of database.systemBytes.iterator({ snapshot, lt: subkeysEnd, fillCache: false })) {
    await digest.add(key, value, 0)
    if (++internalEntries % entriesAtOnce === 0) progress.check()
  }
  for await (const [bytes, value] of database.systemBytes.iterator({ snapshot, gte: subkeysEnd })) {
    // All releases digest the key as text, even if it has other bytes.
    const key = bytes.toString()
    await digest.add(Buffer.from(key), value, 0)
    if (key.startsWith(spacePrefix)) spaces.push(database.space(key.slice(spacePrefix.length)))
    if (key.startsWith(recordPrefix)) indexes.push(database.indexEntries(Number(key.slice(recordPrefix.length))))
  }
  for (const space of [...spaces, ...indexes]) {
    const isOfClients = !indexes.includes(space)
    // No entry has a negative expiry time, so this marks the start of a space.
    await digest.add(Buffer.from(space.name), Buffer.alloc(0), -1)
    for await (const entry of space.scanMarked(snapshot)) {
      const [key, value] = entry
      const stored = hasExpiry ? await space.storedEntry(key, snapshot, false) : undefined
      await digest.add(key, value, stored?.expiresAt ?? 0, (entry as Pair).isTyped)
      if ((isOfClients ? ++progress.entries : ++internalEntries) % entriesAtOnce === 0) progress.check()
    }
  }
  return digest.end()
}

class Digest {
  readonly #hash: Hash = createHash('sha256')
  readonly #head = Buffer.alloc(16)
  #bytesOfTurn = 0

  async add(key: Uint8Array, value: Uint8Array, expiresAt: number, isTyped = false): Promise<void> {
    this.#head.writeUInt32LE(key.length, 0)
    this.#head.writeUInt32LE(value.length + (isTyped ? headMark : 0), 4)
    this.#head.writeDoubleLE(expiresAt, 8)
    this.#hash.update(this.#head).update(key)
    // The calls for one entry take about as long as hashing 1 KiB.
    this.#bytesOfTurn += key.length + 1_024
    for (let at = 0; at === 0 || at < value.length; at += sliceBytes) {
      const slice = value.subarray(at, at + sliceBytes)
      this.#hash.update(slice)
      this.#bytesOfTurn += slice.length
      if (this.#bytesOfTurn < sliceBytes) continue
      this.#bytesOfTurn = 0
      await new Promise(setImmediate)
    }
  }

  end(): string {
    return this.#hash.digest('hex')
  }
}
