// Tests the log of a cluster member as the storage of the Raft core: the writes of a Ready, and reads of the log.
import { beforeAll, describe, expect, test } from 'vitest'
import native from '#native'
import { batchesOf, becomeMember, emptyBody, type Member, openMember } from '../../../../../lib/member/member.ts'
import {
  changePayloadOf,
  decodeChange,
  encodeChange,
  payloadOf,
  toLogEntry
} from '../../../../../server/cluster/member/log/entries.ts'
import { MemberLog, type StoredMembership } from '../../../../../server/cluster/member/log/log.ts'
import { emptyMembership } from '../../../../../server/cluster/raft/membership.ts'
import type { Entry, Membership, StorageAppend } from '../../../../../server/cluster/raft/types.ts'
import { formatIn, withFormat } from '../../../../lib/support/formats.ts'
import { directory, filesOf, Machine, machineWith, useMachineTime } from '../../../../lib/support/machine.ts'
import { memberOptions, ship } from '../../../../lib/support/members.ts'
import { voters } from '../../support/group.ts'

beforeAll(useMachineTime)

const stored = (membership: Membership): StoredMembership => ({ membership, details: { names: ['a'] } })
const started = { clusterId: 'lakes', memberId: 1, membership: stored(voters(1)) }

async function enter(machine: Machine): Promise<{ member: Member; log: MemberLog }> {
  const member = await machine.run(openMember(directory, memberOptions, machine.environment))
  return { member, log: new MemberLog(member) }
}

async function fresh(): Promise<{ machine: Machine; member: Member; log: MemberLog }> {
  const machine = new Machine(1)
  await machine.run(becomeMember(directory, started, memberOptions, machine.environment))
  return { machine, ...(await enter(machine)) }
}

const word = (index: number, term: number, text: string): Entry => {
  const body = batchesOf((batch) => batch.put(1, text, text), 1000 + index)
  return { kind: 'normal', index, term, payload: payloadOf(body) }
}

const write = (parts: Partial<StorageAppend>): StorageAppend => ({
  kind: 'storageAppend',
  from: 1,
  entries: [],
  hardState: undefined,
  snapshot: undefined,
  responses: [],
  ...parts
})
const done: StorageAppend['responses'] = [
  { kind: 'storageAppendDone', to: 1, term: 1, index: 0, logTerm: 0, snapshot: undefined }
]
const keyOf = (entry: Entry): unknown => {
  const { payload, frame: _, ...rest } = toLogEntry(entry)
  return { ...rest, payload: Buffer.from(payload).toString('latin1') }
}

describe('format 5', () => {
  async function old(): ReturnType<typeof fresh> {
    const first = new Machine(1)
    await first.run(becomeMember(directory, started, memberOptions, first.environment))
    const machine = machineWith(withFormat(await filesOf(first), 1))
    first.release()
    return { machine, ...(await enter(machine)) }
  }

  test('comes neither with the start nor with an election, but before the first write, which keeps its place', async () => {
    const { machine, member, log } = await old()
    const hardState = { term: 1, vote: 1, commit: 0 }
    const elected: Entry = { kind: 'normal', index: 1, term: 1, payload: payloadOf(emptyBody) }
    await machine.run(log.append(write({ entries: [elected], hardState, responses: done })))
    expect(formatIn(await filesOf(machine))).toBe(1)
    const appends = [[word(2, 1, 'b'), word(3, 1, 'c')], [word(4, 1, 'd')]].map((entries) =>
      log.append(write({ entries, responses: done }))
    )
    expect(log.lastIndex()).toBe(1)
    await machine.run(Promise.all(appends))
    expect([log.lastIndex(), formatIn(await filesOf(machine))]).toEqual([4, 5])
    await machine.run(member.close())
    machine.release()
  })

  test('comes with a snapshot, in which the member also finds the timers of hashes', async () => {
    const [from, to] = [await fresh(), await old()]
    const timer = batchesOf((batch) => batch.put(0, Buffer.of(3, 1), 'owner'), 1000)
    const entries: Entry[] = [{ kind: 'normal', index: 1, term: 1, payload: payloadOf(timer) }]
    const facts = () => [from, to].map(({ member }) => member.database.collectionPresence.hasExpiringFields)
    await from.machine.run(from.log.append(write({ entries, responses: done })))
    await from.machine.run(from.log.apply(entries, (_, known) => known))
    expect(facts()).toEqual([true, false])
    await from.machine.run(from.member.flush())
    await to.machine.run(to.member.install({ ...ship(from.member, from.machine, to.machine), dataFormat: 1 }))
    expect([to.member.database.dataFormat, ...facts()]).toEqual([5, true, true])
    for (const { machine, member } of [from, to]) {
      await machine.run(member.close())
      machine.release()
    }
  })
})

describe('the log storage', () => {
  test('contains only the membership in a new member', async () => {
    const { machine, member, log } = await fresh()
    expect(log.initialState()).toEqual({ hardState: undefined, membership: voters(1) })
    expect([log.firstIndex(), log.lastIndex(), log.term(0), log.term(1), log.applied]).toEqual([1, 0, 0, undefined, 0])
    expect(log.snapshot()).toBeUndefined()
    expect(log.storedMembership).toEqual(started.membership)
    await machine.run(member.close())
    machine.release()
  })

  test('returns the same entries from memory and from disk', async () => {
    const { machine, member, log } = await fresh()
    const change = { kind: 'membership', index: 3, term: 2, change: encodedChange } as const
    const empty: Entry = { kind: 'normal', index: 4, term: 2, payload: { size: 0, ref: undefined } }
    const entries: Entry[] = [word(1, 1, 'one'), word(2, 1, 'two'), change, empty, word(5, 2, 'five')]
    await machine.run(log.append(write({ entries, responses: done })))
    const other = new MemberLog(member)
    const fromDisk = other.entries(1, 6, 1 << 20)?.map(keyOf)
    // The time of a no-op is that of the entries before it.
    const asWritten = entries.map((entry, i) => ({ ...(keyOf(entry) as object), ...(i === 3 ? { timeMs: 1002 } : {}) }))
    expect(fromDisk).toEqual(asWritten)
    expect(log.entries(1, 6, 1 << 20)?.map(({ index }) => index)).toEqual([1, 2, 3, 4, 5])
    for (const one of [log, other]) {
      expect(one.entries(2, 4, 1)?.map(({ index }) => index)).toEqual([2])
      expect(one.entries(2, 4, Number.POSITIVE_INFINITY)?.map(({ index }) => index)).toEqual([2, 3])
      expect(one.entries(0, 4, 1)).toBeUndefined()
    }
    const read = other.entries(3, 4, 1)?.[0]
    expect(read?.kind === 'membership' && read.change).toEqual(encodedChange)
    await machine.run(member.close())
    machine.release()
  })

  test('replaces entries by those of a later leader, in memory and on disk', async () => {
    const { machine, member, log } = await fresh()
    await machine.run(log.append(write({ entries: [1, 2, 3, 4].map((i) => word(i, 1, `old${i}`)), responses: done })))
    await machine.run(log.append(write({ entries: [word(3, 5, 'new')], responses: done })))
    for (const one of [log, new MemberLog(member)]) {
      expect([one.lastIndex(), one.term(3), one.term(4)]).toEqual([3, 5, undefined])
      expect(one.entries(1, 4, 1 << 20)?.map(({ term }) => term)).toEqual([1, 1, 5])
    }
    await machine.run(member.close())
    machine.release()
  })

  test('uses the term of the last entry if the hard state of the last write is missing', async () => {
    const { machine, member, log } = await fresh()
    const entries = [word(1, 1, 'a'), word(2, 4, 'b')]
    await machine.run(log.append(write({ hardState: { term: 3, vote: 2, commit: 0 }, responses: done })))
    await machine.run(log.append(write({ entries, responses: done })))
    expect(log.initialState().hardState).toEqual({ term: 4, vote: 0, commit: 0 })
    await machine.run(log.append(write({ hardState: { term: 4, vote: 1, commit: 1 }, responses: done })))
    expect(log.initialState().hardState).toEqual({ term: 4, vote: 1, commit: 1 })
    await machine.run(member.close())
    const again = await enter(machine)
    expect(again.log.initialState().hardState).toEqual({ term: 4, vote: 1, commit: 1 })
    await machine.run(again.member.close())
    machine.release()
  })

  describe('never contains a hard state without the entries of the same write', () => {
    const first = write({ entries: [word(1, 1, 'a')], hardState: { term: 1, vote: 1, commit: 0 }, responses: done })
    const hardState = { term: 2, vote: 1, commit: 2 }
    const second = write({ entries: [word(2, 2, 'b')], hardState, responses: done })

    test('if the write of the entries fails', async () => {
      const { machine, member, log } = await fresh()
      await machine.run(log.append(first))
      native.memoryFaults(machine.fs, { atCall: 1, forever: true, operations: 4 })
      await expect(machine.run(log.append(second))).rejects.toMatchObject({ code: 'VARVE_POISONED' })
      native.memoryFaults(machine.fs, { atCall: 2, forever: true, operations: 4 })
      await expect(log.append(write({ hardState }))).rejects.toMatchObject({ code: 'VARVE_POISONED' })
      native.memoryFaults(machine.fs, null)
      await machine.run(member.close().catch(() => undefined))
      const again = await enter(machine)
      expect(again.log.lastIndex()).toBe(1)
      expect(again.log.initialState().hardState).toEqual({ term: 1, vote: 1, commit: 0 })
      await machine.run(again.member.close())
      machine.release()
    })

    test('if the write of the hard state fails', async () => {
      const { machine, member, log } = await fresh()
      await machine.run(log.append(first))
      native.memoryFaults(machine.fs, { atCall: 2, forever: true, operations: 4 })
      await expect(machine.run(log.append(second))).rejects.toMatchObject({ code: 'VARVE_POISONED' })
      native.memoryFaults(machine.fs, null)
      native.memoryKill(machine.fs)
      await machine.run(member.close().catch(() => undefined))
      const again = await enter(machine)
      expect(again.log.lastIndex()).toBe(2)
      expect(again.log.initialState().hardState).toEqual({ term: 2, vote: 0, commit: 0 })
      await machine.run(again.member.close())
      machine.release()
    })
  })

  test('replaces entries after a failed read of the log, and keeps the order of the writes', async () => {
    const { machine, member, log } = await fresh()
    await machine.run(log.append(write({ entries: [word(1, 1, 'a'), word(2, 1, 'b')], responses: done })))
    native.memoryFaults(machine.fs, { atCall: 1, operations: 2 })
    const writes = [word(2, 2, 'c'), word(3, 2, 'd')].map((entry) => write({ entries: [entry], responses: done }))
    await machine.run(Promise.all(writes.map((one) => log.append(one))))
    expect(member.log.read(1, 1 << 20)?.map(({ term }) => term)).toEqual([1, 2, 2])
    await machine.run(member.close())
    machine.release()
  })

  test('knows after a crash that the membership change before a stored one is committed', async () => {
    const { machine, member, log } = await fresh()
    const change = (index: number): Entry => ({ kind: 'membership', index, term: 1, change: encodedChange })
    const entries = [word(1, 1, 'a'), change(2), word(3, 1, 'b')]
    await machine.run(log.append(write({ entries, hardState: { term: 1, vote: 1, commit: 0 }, responses: done })))
    await log.append(write({ hardState: { term: 1, vote: 1, commit: 3 } }))
    expect(member.log.hardState.commit).toBe(0)
    // The membership entry is the last write.
    native.memoryFaults(machine.fs, { atCall: 4, forever: true, operations: 4 })
    const later = write({ entries: [word(4, 1, 'c'), change(5), word(6, 1, 'd')], responses: done })
    await expect(machine.run(log.append(later))).rejects.toMatchObject({ code: 'VARVE_POISONED' })
    native.memoryFaults(machine.fs, null)
    native.memoryKill(machine.fs)
    await machine.run(member.close().catch(() => undefined))
    const again = await enter(machine)
    expect(again.log.lastIndex()).toBe(5)
    expect(again.log.initialState().hardState).toEqual({ term: 1, vote: 1, commit: 3 })
    await machine.run(again.member.close())
    machine.release()
  })

  test('acknowledges a changed commit index without a sync, after the earlier writes', async () => {
    const { machine, log } = await fresh()
    const order: string[] = []
    const told = (name: string, parts: Partial<StorageAppend>) =>
      log.append(write({ ...parts, responses: done })).then(() => order.push(name))
    const entries = told('entries', { entries: [word(1, 1, 'a')], hardState: { term: 1, vote: 1, commit: 0 } })
    const commit = told('commit', { hardState: { term: 1, vote: 1, commit: 1 } })
    await Promise.resolve()
    expect(order).toEqual([])
    await machine.run(Promise.all([entries, commit]))
    expect(order).toEqual(['entries', 'commit'])
    // This test executes none of the disk's pending operations.
    await told('again', { hardState: { term: 1, vote: 1, commit: 1 } })
    expect(order).toEqual(['entries', 'commit', 'again'])
    const vote = told('vote', { hardState: { term: 2, vote: 1, commit: 1 } })
    for (let turn = 0; turn < 10; turn++) await Promise.resolve()
    expect(order).toHaveLength(3)
    await machine.run(vote)
    expect(order).toHaveLength(4)
  })

  test('finishes writes only after the snapshot that is being installed before them', async () => {
    const sender = await fresh()
    const entries = [1, 2, 3, 4, 5].map((index) => word(index, 2, `w${index}`))
    await sender.machine.run(sender.log.append(write({ entries, responses: done })))
    await sender.machine.run(sender.log.apply(entries, () => expect.fail('no membership')))
    await sender.machine.run(sender.member.flush())
    const { machine, member, log } = await fresh()
    const incoming = ship(sender.member, sender.machine, machine)
    const snapshot = { index: 5, term: 2, membership: voters(1), ref: incoming }
    const hardState = { term: 3, vote: 1, commit: 5 }
    const order: string[] = []
    expect(log.isInstalling).toBe(false)
    const writes = [
      log.append(write({ snapshot, responses: done })).then(() => order.push('snapshot')),
      log.append(write({ entries: [word(6, 3, 'w6')], responses: done })).then(() => order.push('entry')),
      log.append(write({ hardState, responses: done })).then(() => order.push('hard state'))
    ]
    // The received tables are not installed yet.
    expect(log.isInstalling).toBe(true)
    await machine.run(Promise.all(writes))
    expect(log.isInstalling).toBe(false)
    expect(order).toEqual(['snapshot', 'entry', 'hard state'])
    await machine.run(member.close())
    const again = await enter(machine)
    expect([again.log.firstIndex(), again.log.lastIndex(), again.log.applied]).toEqual([6, 6, 5])
    expect(again.log.initialState()).toEqual({ hardState, membership: voters(1) })
    await machine.run(again.member.close())
    await sender.machine.run(sender.member.close())
    for (const one of [machine, sender.machine]) one.release()
  })

  test('offers the flushed state as a snapshot and continues to apply after it', async () => {
    const { machine, member, log } = await fresh()
    const membership = { ...emptyMembership, voters: [1], learners: [2] }
    const change: Entry = { kind: 'membership', index: 2, term: 1, change: encodedChange }
    const entries = [word(1, 1, 'a'), change, word(3, 1, 'b')]
    const hardState = { term: 1, vote: 1, commit: 3 }
    await machine.run(log.append(write({ entries, hardState, responses: done })))
    const asked: unknown[] = []
    const applying = log.apply(entries.slice(0, 2), (entry) => {
      asked.push(entry.change)
      return stored(membership)
    })
    // The second call is made before the first has finished, and waits for it.
    await machine.run(log.apply(entries.slice(2), () => expect.fail('no other membership')))
    await machine.run(applying)
    expect(asked).toEqual([encodedChange])
    await machine.run(member.flush())
    expect(log.snapshot()).toEqual({ index: 3, term: 1, membership, ref: undefined })
    await machine.run(member.close())
    const again = await enter(machine)
    expect(again.log.applied).toBe(3)
    expect(again.log.storedMembership).toEqual(stored(membership))
    expect(again.log.initialState()).toEqual({ hardState, membership })
    await machine.run(again.member.close())
    machine.release()
  })
})

const encodedChange = {
  version: 2,
  transition: 'auto',
  changes: [{ kind: 'learner', id: 2 }],
  payload: changePayloadOf(Buffer.from('at 10.0.0.2'))
} as const

test('a membership change is decoded as it was encoded, with and without a payload', () => {
  expect(decodeChange(encodeChange(encodedChange))).toEqual(encodedChange)
  const { payload: _, ...bare } = encodedChange
  expect(decodeChange(encodeChange(bare))).toEqual(bare)
})
