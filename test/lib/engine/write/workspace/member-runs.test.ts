// Members that a workspace keeps in runs are read, taken back and logged like single writes.

import { expect, it, vi } from 'vitest'
import { KeyList } from '../../../../../lib/base/key-list.ts'
import { CacheMiss, type PageRange, putFlags, type Source } from '../../../../../lib/base/source.ts'
import { Batch } from '../../../../../lib/bytes/batch.ts'
import { operationsOf } from '../../../../../lib/bytes/batch-reader.ts'
import { MemberRun } from '../../../../../lib/engine/write/workspace/member-run.ts'
import { Workspace } from '../../../../../lib/engine/write/workspace/workspace.ts'
import { addWrite } from '../../../../../lib/engine/write/workspace/write-set.ts'
import { ProposedWrites } from '../../../../../server/cluster/member/writes/proposed-writes.ts'
import { randomOf } from '../../../../server/support/random.ts'

const stored = Buffer.from('stored')
const storedEntry = { value: stored, sequence: 1, expiresAt: undefined }
const source: Source = {
  nowMs: 0,
  get: () => undefined,
  getMany: (_, keys) => new Array(keys.count).fill(storedEntry),
  page: () => ({ entries: [], rest: undefined }),
  prefetch: async () => {},
  forget: () => {}
}
const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')

/** Each two members have the same hash, and some have a key whose length takes two bytes. */
function keyOf(id: number, member: number, hash = Math.imul(member >>> 1, 0x9e3779b1) & ~1): Buffer {
  const key = Buffer.from(`\x01${String(id).repeat(12)}\x01hash${member}${member % 7 === 0 ? 'x'.repeat(150) : ''}`)
  key.writeInt32BE(hash, 14)
  return key
}

function scanned(workspace: Workspace): [string, string][] {
  const found: [string, string][] = []
  for (let rest: PageRange | undefined = {}; rest !== undefined;) {
    try {
      const page = workspace.page(0, rest, { entriesMax: 500, bytesMax: 2 ** 20 })
      for (const [key, value] of page.entries) found.push([textOf(key), textOf(value)])
      rest = page.rest
    } catch (error) {
      if (!(error instanceof CacheMiss)) throw error
    }
  }
  return found
}

function logged(workspace: Workspace): Map<string, string> {
  const batch = new Batch()
  batch.beginBatch()
  for (const write of workspace.writes) addWrite(batch, 0, write)
  expect(batch.operations).toBe(workspace.operations)
  const payload = batch.openPayload()
  Buffer.from(payload.buffer, payload.byteOffset).writeUInt32LE(batch.operations, 4)
  const entries = new Map<string, string>()
  for (const operation of operationsOf(payload, true)) {
    if (operation.type === 'put') entries.set(textOf(operation.key), textOf(operation.value as Uint8Array))
    else if (operation.type === 'del') entries.delete(textOf(operation.key))
    else entries.clear()
  }
  return entries
}

const sorted = (entries: Map<string, string>): string =>
  JSON.stringify([...entries].sort(([a], [b]) => (a < b ? -1 : 1)))

it.each([1, 2])('agrees with a map, seed %i', (seed) => {
  const random = randomOf(seed)
  const workspace = new Workspace(source)
  let model = new Map<string, string>()
  for (let round = 0; round < 8; round++) {
    const [savepoint, before] = [workspace.savepoint(), new Map(model)]
    for (let left = 2_500; left > 0; left--) {
      const key = keyOf(random.below(2_000) === 0 ? 9 : round % 2, random.below(1_500))
      expect(workspace.get(0, key)?.value.toString() === model.get(textOf(key))).toBe(true)
      const length = random.below(2_000) === 0 ? 2_000 : random.pick([0, 5, 200])
      const value = random.below(4) === 0 ? undefined : String(left % 10).repeat(length)
      workspace.writeMember(0, key, value === undefined ? undefined : Buffer.from(value), putFlags.merged)
      if (value === undefined) model.delete(textOf(key))
      else model.set(textOf(key), value)
    }
    if (round % 3 === 1) expect(JSON.stringify(scanned(workspace))).toBe(sorted(model))
    if (round % 4 === 1) {
      workspace.rollback(savepoint)
      model = before
    } else if (round === 2) {
      workspace.deleteRange(0, {})
      model.clear()
    }
  }
  expect(workspace.writes.length).toBeLessThan(workspace.operations / 2)
  expect(sorted(logged(workspace))).toBe(sorted(model))
})

it('takes back the writes after a savepoint within a run, and knows whether the others grow', () => {
  const workspace = new Workspace(source)
  for (let i = 0; i < 300; i++) workspace.writeMember(0, keyOf(1, i), undefined, 0)
  workspace.writeMember(0, keyOf(1, 0), Buffer.from('kept'), 0)
  const savepoint = workspace.savepoint()
  workspace.writeMember(0, keyOf(1, 0), Buffer.from('taken back'), 0)
  workspace.rollback(savepoint)
  expect([workspace.get(0, keyOf(1, 0))?.value.toString(), workspace.grows]).toEqual(['kept', true])
  expect(workspace.getMany(0, KeyList.of([keyOf(1, 299), keyOf(1, 300)]))).toEqual([null, storedEntry])
})

it('writes members with equal hashes one by one, and limits the number of runs', () => {
  const workspace = new Workspace(source)
  for (let i = 0; i < 14_000; i++) workspace.writeMember(0, keyOf(1, i, 2), stored, 0)
  const counts = workspace.writes.flatMap((write) => (write.type === 'run' ? write.run.count : []))
  expect(counts).toEqual(new Array(32).fill(128))
  expect(workspace.get(0, keyOf(1, 300, 2))?.value).toEqual(stored)
})

it('a read of a leader searches few runs, however many of its entries have one', () => {
  const proposed = new ProposedWrites()
  for (let index = 1; index <= 40; index++) {
    const workspace = new Workspace(source)
    for (let i = 0; i < 300; i++) workspace.writeMember(0, keyOf(1, i), Buffer.from(`${index}`), 0)
    workspace.writeMember(0, keyOf(1, 1_000 + index), stored, 0)
    workspace.writeMember(0, keyOf(1, 1_000 + index - 2), undefined, 0)
    proposed.add(index, [workspace.writes])
  }
  const textAt = (member: number) => proposed.over(source).get(0, keyOf(1, member), true)?.value.toString()
  expect([0, 299, 1_001, 1_032, 1_038, 1_039].map(textAt)).toEqual(['40', '40', ...new Array(3), 'stored'])
  using searches = vi.spyOn(MemberRun.prototype, 'find')
  expect([textAt(500), searches.mock.calls.length]).toEqual([undefined, 32])
})
