// Turning a directory, with or without a database, into the storage of a cluster member.
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { open, repair } from '../../../lib/index.ts'
import { becomeMember, type Member, openMember, ownerOf } from '../../../lib/member/member.ts'
import { scratch } from '../../support/directory.ts'
import { failureOf } from '../support/databases.ts'
import { directory, Machine } from '../support/machine.ts'
import { at, memberOptions, newMember, put } from '../support/members.ts'

describe('a database that became the storage of a member', () => {
  let path: string
  let before: { readonly lastIndex: number; readonly lastSequence: number }
  let made: Awaited<ReturnType<typeof becomeMember>>
  let member: Member

  beforeAll(async () => {
    path = scratch()
    await using db = await open(path)
    for (let i = 0; i < 50; i++) void db.put(`k${i}`, 'v'.repeat(100))
    await db.flush()
    await db.put('last', 'in the log')
    before = db.stats().log
    await db.close()
    expect(await ownerOf(path)).toEqual({ member: undefined, holdsData: true })
    made = await becomeMember(path, newMember)
    expect(await ownerOf(path)).toEqual({ member: made, holdsData: true })
    member = await openMember(path)
  })
  afterAll(() => member.close())

  test('knows its cluster, its id and the index at which it became a member', () => {
    expect(made).toEqual({ clusterId: 'lakes', memberId: 7, sinceIndex: before.lastIndex })
    expect(member.identity).toEqual(made)
  })

  test('has its entries as a snapshot at the end of its log', async () => {
    const { lastIndex, lastSequence } = before
    const membership = { voters: [7] }
    expect(member.applied).toMatchObject({ index: lastIndex, term: 1, sequence: lastSequence, membership })
    expect([member.log.firstIndex, member.log.lastIndex]).toEqual([lastIndex + 1, lastIndex])
    expect([member.log.term(lastIndex), member.log.term(lastIndex - 1)]).toEqual([1, undefined])
    const last = await member.database.get(Buffer.from('last'))
    expect(last?.toString()).toBe('in the log')
  })

  test('continues the sequences of the database', async () => {
    const entry = at(before.lastIndex + 1, 2, put('first', 'of the group'))
    member.log.append([entry])
    await member.log.sync()
    await member.apply([entry])
    expect((await member.database.getEntry(Buffer.from('first')))?.sequence).toBe(before.lastSequence + 1)
  })
})

test('a missing directory becomes the storage of a member without data', async () => {
  const path = `${scratch()}/new`
  expect(await ownerOf(path)).toBeUndefined()
  expect(await becomeMember(path, newMember)).toMatchObject({ sinceIndex: 0 })
  expect(await ownerOf(path)).toMatchObject({ member: { memberId: 7 }, holdsData: false })
  await using member = await openMember(path)
  expect([member.log.firstIndex, member.log.lastIndex, member.log.term(0)]).toEqual([1, 0, 0])
  expect(member.log.hardState).toEqual({ term: 0, vote: 0, commit: 0 })
})

test('a directory that is not the storage of a member does not open as one', async () => {
  const path = scratch()
  expect(await failureOf(() => openMember(path))).toMatchObject({ code: 'VARVE_MEMBER', file: path })
})

test('open() refuses the storage of a member, and names the alternatives', async () => {
  const path = scratch()
  await becomeMember(path, newMember)
  const refused = await failureOf(() => open(path))
  expect(refused).toMatchObject({ code: 'VARVE_MEMBER', file: path })
  expect(refused.message).toContain('varve serve')
  expect(refused.message).toContain('readOnly')
})

test('the storage of a member cannot become that of another member', async () => {
  const path = scratch()
  await becomeMember(path, newMember)
  expect((await failureOf(() => becomeMember(path, { ...newMember, memberId: 8 }))).code).toBe('VARVE_MEMBER')
})

test('the storage of a member is not repaired, and the error says what to do', async () => {
  const path = scratch()
  await becomeMember(path, newMember)
  const refused = await failureOf(() => repair(path))
  expect(refused).toMatchObject({ code: 'VARVE_MEMBER', file: path })
  expect(refused.message).toContain('varve serve')
})

test('the database of a member accepts writes only through its log', async () => {
  const path = scratch()
  await becomeMember(path, newMember)
  await using member = await openMember(path)
  expect((await failureOf(() => member.database.put(Buffer.from('x'), Buffer.from('y')))).code).toBe('VARVE_READ_ONLY')
  expect((await failureOf(() => member.database.transaction(() => 1))).code).toBe('VARVE_READ_ONLY')
})

test('a read-only database over the storage of a member returns its whole log, without replaced entries', async () => {
  const path = scratch()
  await becomeMember(path, newMember)
  const member = await openMember(path)
  member.log.append([at(1, 1, put('a', '1')), at(2, 1, put('b', '2')), at(3, 1, put('c', '3'))])
  member.log.setHardState({ term: 1, vote: 7, commit: 2 })
  member.log.append([at(3, 2, put('d', '4'))])
  await member.log.sync()
  await member.close()
  await using reader = await open(path, { readOnly: true })
  expect(await reader.iterator().all()).toEqual([
    ['a', '1'],
    ['b', '2'],
    ['d', '4']
  ])
})

test('a member keeps the record of migrations, and runs no step', async () => {
  const path = scratch()
  const steps = ['a', 'b'].map((name) => ({ name, run() {} }))
  const db = await open(path)
  await db.migrate(steps.slice(0, 1))
  await db.close()
  await becomeMember(path, newMember)
  await using reader = await open(path, { readOnly: true })
  expect(await reader.migrate(steps.slice(0, 1))).toEqual([])
  expect((await failureOf(() => reader.migrate(steps))).code).toBe('VARVE_MEMBER')
})

test('a checkpoint of a member is an independent database', async () => {
  const path = scratch()
  await becomeMember(path, newMember)
  await using member = await openMember(path)
  const entry = at(1, 5, put('a', '1'))
  member.log.append([entry])
  await member.log.sync()
  await member.apply([entry])
  const copy = `${scratch()}/copy`
  await member.database.checkpoint(copy)
  await using db = await open(copy)
  expect(await db.get('a')).toBe('1')
  await db.put('b', '2')
  expect(await ownerOf(path).catch((error: { code: string }) => error.code)).toBe('VARVE_LOCKED')
})

test('invalid cluster ids, member ids and memberships are refused', async () => {
  for (const wrong of [{ clusterId: '' }, { memberId: 0 }, { memberId: 1.5 }, { membership: undefined }]) {
    const machine = new Machine(1)
    const call = () =>
      machine.run(becomeMember(directory, { ...newMember, ...wrong }, memberOptions, machine.environment))
    expect((await failureOf(call)).code).toBe('VARVE_INVALID_ARGUMENT')
    machine.release()
  }
})
