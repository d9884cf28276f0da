// Reads the contents of a member's directory after its process has ended, with the log applied up to `index`.
// Its collections have to pass verification.
import { createHash } from 'node:crypto'
import { expect } from 'vitest'
import { openMember } from '../../../../lib/member/member.ts'
import { checkCollections } from '../../../../lib/repair/collections/check.ts'
import { MemberLog } from '../../../../server/cluster/member/log/log.ts'

export interface Contents {
  /** Hash of all keys and values in key order, including system records and the sub-entries of collections. */
  readonly digest: string
  /** The entries of users, as latin1 strings. */
  readonly values: ReadonlyMap<string, string>
}

const appliedBytesMax = 1 << 20

export async function contentsOf(directory: string, index: number): Promise<Contents> {
  const member = await openMember(directory)
  try {
    const log = new MemberLog(member)
    while (log.applied < index) {
      const entries = log.entries(log.applied + 1, index + 1, appliedBytesMax)
      if (entries === undefined) throw new Error(`the log of ${directory} has no entry ${log.applied + 1}`)
      await log.apply(entries, (_, kept) => kept)
    }
    const hash = createHash('sha256')
    const values = new Map<string, string>()
    const length = Buffer.alloc(8)
    const add = (key: Buffer, value: Buffer) => {
      length.writeUInt32LE(key.length, 0)
      length.writeUInt32LE(value.length, 4)
      hash.update(length).update(key).update(value)
    }
    for await (const [key, value] of member.database.iterator({ heads: 'marked' })) {
      add(key, value)
      values.set(key.toString('latin1'), value.toString('latin1'))
    }
    hash.update('system')
    for await (const [key, value] of member.database.systemBytes.iterator()) add(key, value)
    const { damaged, error } = await checkCollections(member.database)
    expect([damaged, error]).toEqual([[], undefined])
    return { digest: hash.digest('hex'), values }
  } finally {
    await member.close()
  }
}
