// The work for a document with many terms.
import { expect, onTestFinished, test, vi } from 'vitest'
import { SliceCounter, unsliced } from '../../../lib/base/slices.ts'
import { atOnce, CacheMiss } from '../../../lib/base/source.ts'
import { Workspace } from '../../../lib/engine/write/workspace/workspace.ts'
import { open } from '../../../lib/index.ts'
import type { Attribute } from '../../../lib/indexes/model/attribute.ts'
import { everything } from '../../../lib/indexes/model/spans.ts'
import { Derivation } from '../../../lib/indexes/write/derive.ts'
import { RangeSweep } from '../../../lib/indexes/write/range-sweep.ts'
import { stepCounter } from '../../../lib/indexes/write/slices.ts'
import { sweepEntries } from '../../../lib/indexes/write/sweep.ts'
import { SweptTerms } from '../../../lib/indexes/write/swept-terms.ts'
import { verifyIndex } from '../../../lib/indexes/write/verify.ts'
import { scratch } from '../../support/directory.ts'

const count = 300

async function start() {
  const db = await open<string, unknown>(scratch(), { valueEncoding: 'json' })
  onTestFinished(() => db.close())
  await db.put('a', { tags: Array.from({ length: count }, (_, i) => i) })
  const { live, ready } = db.index('tags', 'tags')
  await ready
  const termsOf = vi.spyOn(live.definition.attributes[0] as Attribute, 'termsOf')
  const sink = { put: vi.fn(), del: vi.fn(), deleteRange: vi.fn() }
  return { live, termsOf, sink, at: live.store.sourceOf(live.space.id, true) }
}

test('verify computes the terms once, also if each index entry needs the disk', async () => {
  const { live, termsOf, at } = await start()
  const get = at.source.get.bind(at.source)
  const fetched = new Set<string>()
  at.source.get = (space, key, wantsValue) => {
    if (fetched.size < fetched.add(key.join()).size) throw new CacheMiss(async () => {})
    return get(space, key, wantsValue)
  }
  const steps = verifyIndex(live, at, stepCounter())
  let step = steps.next()
  while (step.done !== true) step = steps.next()
  expect([step.value, termsOf.mock.calls.length]).toEqual([{ ok: true, entries: 1, missing: 0, extra: 0 }, 1])
})

test('a step of a sweep counts the terms that it computes', async () => {
  const { live, termsOf, at, sink } = await start()
  sweepEntries(live, at, sink, { start: '', terms: new SweptTerms() }, new SliceCounter(2 * count))
  expect([termsOf.mock.calls.length, sink.del.mock.calls]).toEqual([2, []])
})

test('the sweep of a deleted document that was written again computes the terms of each version once', async () => {
  const { live, termsOf, at, sink } = await start()
  const sweep = new RangeSweep(live, { onDocument: vi.fn(), onUnknownTerms: vi.fn() })
  sweep.step(everything, { before: at, at, sink, counter: stepCounter() })
  expect([termsOf.mock.calls.length, sink.del.mock.calls]).toEqual([2, []])
})

test('a write counts the terms that it keeps', async () => {
  const { live, at, sink } = await start()
  const counter = new SliceCounter(2 * count + 1)
  atOnce(new Derivation([live], at, at, sink).keyInSteps(Buffer.from('a'), counter))
  expect(counter.isSliceOver).toBe(true)
  expect(sink.put.mock.calls).toEqual([])
})

test.each([1, 3])('a write of %i unique terms writes each entry once if its reads need the disk', async (terms) => {
  const db = await open<string, unknown>(scratch(), { valueEncoding: 'json' })
  onTestFinished(() => db.close())
  const idsFrom = (first: number) => ({ ids: Array.from({ length: terms }, (_, i) => first + i) })
  await db.put('a', idsFrom(0))
  const { live, ready } = db.index('ids', 'ids', { unique: true })
  await ready
  const before = live.store.sourceOf(live.space.id, true)
  const workspace = new Workspace(before.source)
  workspace.put(live.space.id, Buffer.from('a'), Buffer.from(JSON.stringify(idsFrom(terms))))
  const get = before.source.get.bind(before.source)
  const fetched = new Set<string>()
  before.source.get = (space, key, wantsValue) => {
    if (fetched.size < fetched.add(key.join()).size) throw new CacheMiss(async () => {})
    return get(space, key, wantsValue)
  }
  const sink = { put: vi.fn(), del: vi.fn(), deleteRange: vi.fn() }
  const derivation = new Derivation([live], before, { ...before, source: workspace }, sink)
  const misses = [...derivation.keyInSteps(Buffer.from('a'), unsliced)]
  expect([misses.length, sink.del.mock.calls.length, sink.put.mock.calls.length]).toEqual([1 + terms, terms, terms])
})
