// Index entries that a workspace keeps in runs are read, taken back and logged like single writes.

import { expect, it } from 'vitest'
import { CacheMiss, type PageRange, putFlags, type Source } from '../../../../../lib/base/source.ts'
import { Batch } from '../../../../../lib/bytes/batch.ts'
import { Workspace } from '../../../../../lib/engine/write/workspace/workspace.ts'
import { addWrite } from '../../../../../lib/engine/write/workspace/write-set.ts'
import { shiftExpiries } from '../../../../../server/cluster/member/time/conversion.ts'
import { ProposedWrites } from '../../../../../server/cluster/member/writes/proposed-writes.ts'
import { WorkspaceSink } from '../../../../../server/core/store/indexes/catalog.ts'
import { systemDatabase } from '../../../../../server/core/store/space-numbers.ts'
import { seedOf } from '../../../../support/campaign.ts'
import { drawsOf, randomOf } from '../../../../support/random.mjs'

const source: Source = {
  nowMs: 1_000,
  get: () => undefined,
  page: () => ({ entries: [], rest: undefined }),
  prefetch: async () => {},
  forget: () => {}
}
const spaces = [systemDatabase + 1, systemDatabase + 300]
const keyOf = (number: number): Buffer =>
  Buffer.from(`${number}${'x'.repeat(number % 500 === 0 ? 17_000 : number % 130)}`)

function logged(workspace: Workspace, leadMs: number): string {
  const batch = new Batch()
  batch.beginBatch()
  for (const write of shiftExpiries(workspace.writes, leadMs)) addWrite(batch, write.space - systemDatabase, write)
  return `${batch.operations} ${batch.puts} ${Buffer.from(batch.openPayload().subarray(8)).toString('latin1')}`
}

function contentOf(read: Source, space: number): string[] {
  const found: string[] = []
  for (let rest: PageRange | undefined = {}; rest !== undefined;) {
    try {
      const page = read.page(space, rest, { entriesMax: 500, bytesMax: 2 ** 20 })
      for (const [key, value] of page.entries)
        found.push(`${key.toString('latin1', 0, 8)} ${value} ${read.get(space, key, true)?.expiresAt}`)
      rest = page.rest
    } catch (error) {
      if (!(error instanceof CacheMiss)) throw error
    }
  }
  return found
}

it('has the bytes and the content of single writes', () => {
  const { below } = drawsOf(randomOf(seedOf('entry runs')))
  const [plain, encoded] = [new Workspace(source), new Workspace(source)]
  const sinks = [plain, new WorkspaceSink(encoded)]
  for (let round = 0; round < 20; round++) {
    const savepoints = [plain.savepoint(), encoded.savepoint()] as const
    for (let left = 1_050 + below(round === 3 ? 1_000 : 50); left > 0; left--) {
      const [space, key, kind] = [spaces[below(2)] as number, keyOf(below(1_000)), below(5)]
      const expiresAt = [undefined, undefined, undefined, 999, 2 ** 41 + left][kind]
      for (const sink of sinks)
        if (kind === 0) sink.del(space, key)
        else sink.put(space, key, Buffer.from(`${round}`), expiresAt, kind === 1 ? 0 : putFlags.shrinking)
    }
    if (round % 10 !== 5) continue
    expect(contentOf(encoded, spaces[1] as number)).toEqual(contentOf(plain, spaces[1] as number))
    plain.rollback(savepoints[0])
    encoded.rollback(savepoints[1])
  }
  expect([encoded.operations, encoded.bytes]).toEqual([plain.operations, plain.bytes])
  for (const leadMs of [5_000, 0]) expect(logged(encoded, leadMs) === logged(plain, leadMs)).toBe(true)
  const proposed = new ProposedWrites()
  proposed.add(1, [encoded.writes, encoded.writes])
  for (const space of spaces) {
    expect(contentOf(encoded, space)).toEqual(contentOf(plain, space))
    expect(contentOf(proposed.over(source), space)).toEqual(contentOf(plain, space))
  }
})

it('keeps many entries outside of the heap', () => {
  const workspace = new Workspace(source)
  const sink = new WorkspaceSink(workspace)
  for (let i = 0; i < 20_000; i++) sink.put(spaces[i % 2] as number, Buffer.from(`${i}`), Buffer.from('key'))
  expect(workspace.operations).toBe(20_000)
  expect(workspace.writes.length).toBeLessThan(2_000)
})
