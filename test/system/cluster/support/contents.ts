// Reads and compares the directories of members whose processes have ended. Their collections have to pass verification.
import { createHash } from 'node:crypto'
import { expect } from 'vitest'
import { type Member, openMember } from '../../../../lib/member/member.ts'
import { checkCollections } from '../../../../lib/repair/collections/check.ts'
import { MemberLog } from '../../../../server/cluster/member/log/log.ts'

export interface Contents {
  /** Hash of all keys and values in key order, including system records and the subkeys of collections. */
  readonly digest: string
  /** The entries of users, as latin1 strings. */
  readonly values: ReadonlyMap<string, string>
  /** System records and subkeys, in hexadecimal. */
  readonly system: ReadonlyMap<string, string>
}

const appliedBytesMax = 1 << 20

/**
 * Returns the contents that all members must have at one index, which is at least `indexMin`. A leader also writes by
 * itself, for example to delete orphans, so a member that ended later may have flushed entries that another never got.
 */
export async function commonContents(nodes: readonly { directory: string }[], indexMin: number): Promise<Contents> {
  const members: Member[] = []
  try {
    for (const { directory } of nodes) members.push(await openMember(directory))
    for (const member of members) await applyUpTo(indexMin, member, member)
    const furthest = members.reduce((a, b) => (b.applied.index > a.applied.index ? b : a))
    const { index } = furthest.applied
    for (const member of members) await applyUpTo(index, member, furthest)
    const [first, ...others] = (await Promise.all(members.map(contentsOf))) as [Contents, ...Contents[]]
    for (const [i, { values, system, digest }] of others.entries()) {
      const found = { keys: differences(first.values, values), system: differences(first.system, system), digest }
      const subject = `${nodes[0]?.directory} and ${nodes[i + 1]?.directory} at index ${index}`
      expect(found, subject).toEqual({ keys: [], system: [], digest: first.digest })
    }
    return first
  } finally {
    await Promise.all(members.map((member) => member.close()))
  }
}

const differences = (a: Contents['values'], b: Contents['values']): string[] =>
  [...new Set([...a.keys(), ...b.keys()])].filter((key) => a.get(key) !== b.get(key))

/** Applies committed entries from the log of `source`. */
async function applyUpTo(index: number, member: Member, source: Member): Promise<void> {
  const log = new MemberLog(member)
  while (log.applied < index) {
    const entries = new MemberLog(source).entries(log.applied + 1, index + 1, appliedBytesMax)
    if (!entries?.length) throw new Error(`member ${source.identity.memberId} has no entry ${log.applied + 1}`)
    const missing = entries.filter((entry) => log.term(entry.index) !== entry.term)
    const rest = { from: member.identity.memberId, hardState: undefined, snapshot: undefined, responses: [] }
    await log.append({ kind: 'storageAppend', entries: missing, ...rest })
    await log.apply(entries, (_, kept) => kept)
  }
}

async function contentsOf({ database }: Member): Promise<Contents> {
  const values = new Map<string, string>()
  const system = new Map<string, string>()
  using snapshot = database.snapshot()
  for await (const [key, value] of database.scanMarked(snapshot))
    values.set(key.toString('latin1'), value.toString('latin1'))
  for await (const [key, value] of database.systemBytes.iterator())
    system.set(key.toString('hex'), value.toString('hex'))
  const { damaged, error } = await checkCollections(database)
  expect([damaged, error]).toEqual([[], undefined])
  const hash = createHash('sha256')
  for (const entry of [...values, 'system', ...system]) hash.update(JSON.stringify(entry))
  return { digest: hash.digest('hex'), values, system }
}
