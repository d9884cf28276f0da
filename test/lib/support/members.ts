// Cluster members on a Machine, and entries for their logs.
import native from '#native'
import { settleJobs } from '../../../lib/disk/jobs.ts'
import {
  batchesOf,
  becomeMember,
  type EntryBody,
  emptyBody,
  type IncomingSnapshot,
  type LogEntry,
  type Member,
  type MemberOptions,
  openMember
} from '../../../lib/member/member.ts'
import { directory, Machine, machineKey } from './machine.ts'

export const memberOptions: MemberOptions = {
  memtableBytes: 16 << 10,
  tableBytes: 32 << 10,
  blockCacheBytes: 0,
  clock: () => 1_700_000_000_000
}
export const newMember = { clusterId: 'lakes', memberId: 7, membership: { voters: [7] } }
const spaceOfUsers = 1

export const put = (key: string, value: string, timeMs = 1000): EntryBody =>
  batchesOf((batch) => batch.put(spaceOfUsers, key, value), timeMs)

/** Several puts as one record. */
export const puts = (entries: readonly (readonly [string, string])[], timeMs = 1000): EntryBody =>
  batchesOf((batch) => {
    for (const [key, value] of entries) batch.put(spaceOfUsers, key, value)
  }, timeMs)

export const noop: EntryBody = emptyBody

export const at = (index: number, term: number, body: EntryBody): LogEntry => ({ ...body, index, term })

export const become = (machine: Machine, path = directory): Promise<unknown> =>
  machine.run(becomeMember(path, newMember, { ...memberOptions, ...machineKey }, machine.environment))

/** A machine whose directory is the storage of a member without entries. */
export async function started(): Promise<Machine> {
  const machine = new Machine(1)
  await become(machine)
  return machine
}

export const enter = (machine: Machine, path = directory, options: MemberOptions = {}): Promise<Member> =>
  machine.run(openMember(path, { ...memberOptions, ...machineKey, ...options }, machine.environment))

/** The entries `from` to `to`. Each puts a value of 400 bytes at a key of its own. */
export const entriesOf = (term: number, from: number, to: number, value: string): LogEntry[] =>
  Array.from({ length: to - from + 1 }, (_, i) => at(from + i, term, put(`k${from + i}`, value.padEnd(400, 'v'))))

/** A member that has applied the entries 1 to `to`. */
export async function filled(term: number, to: number, value: string, flushes: boolean) {
  const machine = await started()
  const member = await enter(machine)
  const entries = entriesOf(term, 1, to, value)
  member.log.append(entries)
  member.log.setHardState({ term, vote: 1, commit: to })
  await machine.run(member.log.sync())
  await machine.run(member.apply(entries, { voters: [to] }))
  if (flushes) await machine.run(member.flush())
  return { machine, member }
}

/**
 * Copies the tables of a member to another machine, as the transport would, and returns the snapshot to install there.
 */
export function ship(from: Member, source: Machine, to: Machine): IncomingSnapshot {
  const { version, unpin } = from.pin()
  const { executor, fs } = to.environment()
  native.makeDirectory(executor, fs, incoming)
  const tables = version.levels.flatMap((files, level) =>
    files.map((table) => {
      const path = `${incoming}/${++shipped}.sst`
      native.writeFile(executor, fs, path, native.memoryDump(source.fs, from.pathOf(table)))
      return { level, table, path }
    })
  )
  native.syncDirectory(executor, fs, incoming)
  while (native.step(executor));
  settleJobs()
  native.release(executor)
  unpin()
  return { flushed: version.flushed, tables, dataFormat: version.dataFormat }
}
const incoming = `${directory}/incoming`
let shipped = 0

/** The visible entries. */
export async function contentOf(machine: Machine, member: Member): Promise<[string, string][]> {
  const entries = await machine.run(member.database.iterator().all())
  return entries.map(([key, value]) => [key.toString(), value.toString()])
}
