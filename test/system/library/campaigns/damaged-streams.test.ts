// Streams whose subkeys or head are missing or older than the rest, and records that do not match each other.
import { expect, test } from 'vitest'
import type { Entry } from '../../../../lib/base/source.ts'
import { copyTo, deleteSubkeysAt } from '../../../../lib/collections/structures/any.ts'
import { itemsOf, portionedCountOf, portionOf } from '../../../../lib/collections/structures/elements.ts'
import { rebuild } from '../../../../lib/collections/structures/rebuild.ts'
import { claimIdle, deliverAgain, deliverNew } from '../../../../lib/collections/structures/streams/delivery.ts'
import { addGroup, findGroup, groupsOf } from '../../../../lib/collections/structures/streams/group.ts'
import { type RecordShape, shapeOf } from '../../../../lib/collections/structures/streams/group-records.ts'
import {
  lowestId,
  neighbourOf,
  type StreamId,
  streamIdOf,
  textOfId
} from '../../../../lib/collections/structures/streams/ids.ts'
import { lagOf } from '../../../../lib/collections/structures/streams/lag.ts'
import type { StoredRecord } from '../../../../lib/collections/structures/streams/records.ts'
import { StoredStream } from '../../../../lib/collections/structures/streams/stream.ts'
import { removeOldest } from '../../../../lib/collections/structures/streams/trim.ts'
import { verifyCollection } from '../../../../lib/collections/structures/verify.ts'
import { encodeDump } from '../../../../server/core/commands/keys/dump-format.ts'
import {
  damagedOf,
  isRefused,
  key,
  type State,
  seed,
  storeWith,
  WatchedStore
} from '../../../lib/collections/support/damage.ts'
import { all, finish, MemoryStore, retried } from '../../../lib/collections/support/store.ts'
import { campaign } from '../../../support/campaign.ts'

const cases = campaign('damaged streams', { short: 10, long: 1_000 })

const opened = (store: MemoryStore): StoredStream => new StoredStream(store, key, store.get(key))
const nothing = (): void => {}

function step(stream: StoredStream, store: WatchedStore, removedShare: number): void {
  const name = Buffer.from(`group ${store.below(2)}`)
  const group = findGroup(stream, name) ?? addGroup(stream, name, { lastId: lowestId, entriesRead: 0n })
  const { consumer } = group.meet(Buffer.from(`consumer ${store.below(3)}`), 1 + store.below(100))
  const id = streamIdOf(0, store.below(Number(stream.entriesAdded)))
  const ids = Array.from({ length: 40 }, (_, i) => streamIdOf(0, id.readUInt32BE(12) + i))
  const value = Buffer.alloc(store.below(10) === 0 ? 300 : 100, '.')
  const claim = { consumer: () => consumer, nowMs: 200, minIdleMs: 0, isIdOnly: false }
  const adding = [
    () => stream.insert({ id: neighbourOf(stream.lastId, 1) as StreamId, fields: [name, value] }),
    () => finish(deliverNew(group, { consumer, countMax: 3 }, true, nothing))
  ]
  const others = [
    () => group.acknowledge(id),
    () => stream.remove(id),
    () => finish(removeOldest(stream, Math.min(stream.size, stream.rankOf(id), 5))),
    () => finish(claimIdle(group, id, store.below(9) === 0 ? 2 ** 50 : 5, claim, nothing)),
    () => finish(deliverAgain(group, { consumer, countMax: 5 }, id, nothing)),
    () => lagOf(group),
    () => removedShare > 0.4 && finish(store.below(2) === 0 ? group.acknowledgeAll(ids) : stream.removeAll(ids)),
    () => removedShare > 0.4 && finish<unknown>(store.below(3) === 0 ? group.delete() : group.deleteConsumer(consumer))
  ]
  const steps = store.random() < removedShare ? others : adding
  steps[store.below(steps.length)]?.()
}

function change(store: WatchedStore, count: number, removedShare: number): void {
  const stream = opened(store)
  for (let i = 0; i < count; i++) step(stream, store, removedShare)
  finish(stream.saveInSlices())
}

const growing = new WatchedStore(seed)
const history = [100, 200, 20, 20, 3, 1].map((count, i): State => {
  change(growing, count, i < 2 ? 0 : 0.3)
  return { head: growing.get(key) as Entry, subkeys: new Map(growing.subkeys) }
})
const last = history.at(-1) as State

/** Pages are in the places of others. */
const hasSwappedPages = (number: number): boolean => number % 4 === 3

function* damagedStores(): Generator<WatchedStore> {
  const pages = [...last.subkeys.keys()].filter((name) => name[0] === '\x01')
  for (let number = 0; number < cases; number++) {
    const store = hasSwappedPages(number) ? storeWith(last, number) : damagedOf(history, number)
    const any = (): string => pages[store.below(pages.length)] as string
    if (hasSwappedPages(number)) for (let i = 0; i < 5; i++) store.subkeys.set(any(), last.subkeys.get(any()) as Buffer)
    yield store
  }
}

function elementsIn(store: MemoryStore): string[] {
  const found: string[] = []
  for (let cursor: number | undefined; cursor !== 0;) {
    const portion = finish(portionOf(opened(store), cursor ?? 0))
    found.push(...portion.elements.map((element) => itemsOf(element).join(' ')))
    cursor = portion.cursor
  }
  return found
}

/** It can be changed and emptied, and no page stays. */
function expectWell(store: WatchedStore): void {
  finish(verifyCollection(opened(store)))
  expect(elementsIn(store).length).toBe(portionedCountOf(opened(store)))
  change(store, 30, 0.5)
  const stream = opened(store)
  finish(verifyCollection(stream))
  finish(removeOldest(stream, stream.size))
  while (groupsOf(stream).count > 0) for (const group of all(groupsOf(stream).from(0, 1))) finish(group.delete())
  finish(stream.saveInSlices())
  expect([...store.subkeys.keys()].filter((name) => name[0] === '\x01')).toEqual([])
}

test('it can be read and changed without an endless loop or another error, and deleted', () => {
  for (const store of damagedStores()) {
    isRefused(() => elementsIn(store))
    isRefused(() => finish(encodeDump(opened(store))))
    isRefused(() => finish(copyTo(opened(store), new MemoryStore(), key)))
    isRefused(() => {
      const { start, end } = opened(store).ranksAfter(streamIdOf(0, 140 + store.below(30)), 10)
      expect(end).toBeGreaterThanOrEqual(start)
    })
    for (let i = 0; i < 20; i++) isRefused(() => change(store, 3, 0.7))
    const { nextPage } = opened(store).opened
    expect(deleteSubkeysAt(store, key)).toBe(true)
    // A small stream deletes its pages by their numbers. Those that an older head does not know are orphans for `repair`.
    expect(
      [...store.subkeys.keys()].filter(
        (name) => Buffer.from(name.slice(-6), 'latin1').readUIntBE(0, 6) < nextPage || name[0] !== '\x01'
      )
    ).toEqual([])
  }
})

test('it passes verification only if it works', () => {
  let found = 0
  for (const store of damagedStores()) {
    if (isRefused(() => finish(verifyCollection(opened(store))))) found++
    else expectWell(store)
  }
  expect(found).toBeGreaterThan(cases / 2)
})

test('it is rebuilt from what can be read, and its ids do not go back', () => {
  const everThere = new Set(history.flatMap((state) => elementsIn(storeWith(state))))
  let number = 0
  for (const store of damagedStores()) {
    // Any page in the place of a leaf may look like entries.
    const isKnown = hasSwappedPages(number++) ? () => true : (text: string) => everThere.has(text)
    const { lastId } = opened(store)
    store.coldShare = 0.05
    const size = finish(rebuild(retried(() => opened(store))))
    store.coldShare = 0
    const entries = elementsIn(store).filter((text) => text.startsWith('entry'))
    expect([entries.length, entries.filter((text) => !isKnown(text))]).toEqual([size, []])
    expect(opened(store).lastId.compare(lastId), textOfId(lastId)).toBeGreaterThanOrEqual(0)
    expectWell(store)
  }
})

/** The last state without the first record of each shape. The name is that of the first consumer. */
function storeWithout(...shapes: RecordShape[]): WatchedStore {
  const store = storeWith(last)
  const stream = opened(store)
  const { records } = stream
  const stored = Array.from({ length: records.tree.size }, (_, rank) => records.read(rank, 1)[0] as StoredRecord)
  const lost = shapes.map(
    (shape) =>
      stored.find(
        (record) => shapeOf(record) === shape && !/[12]$/.test(shape === 'name' ? `${record.key}` : '')
      ) as StoredRecord
  )
  for (const record of lost) stream.changeRecords(() => records.delete(record.key))
  finish(stream.saveInSlices())
  return store
}

test.each(['consumer', 'name', 'pending', 'owned'] as const)(
  'a lost record of the shape %s is found and replaced',
  (shape) => {
    const withoutTimes = (store: MemoryStore) =>
      elementsIn(store).map((text) => text.replace(/^(consumer.*) \d+$|^(pending.*) \d+ \d+$/, '$1$2'))
    const store = storeWithout(shape)
    expect(() => finish(verifyCollection(opened(store)))).toThrow('do not match')
    finish(rebuild(opened(store)))
    expect(withoutTimes(store)).toEqual(withoutTimes(storeWith(last)))
    expectWell(store)
  }
)

test('pending entries outlast the loss of their consumer, and not that of their group', () => {
  const pendingIn = (store: MemoryStore) => elementsIn(store).filter((text) => text.startsWith('pending'))
  const [nameless, groupless] = [storeWithout('consumer', 'name'), storeWithout('group')]
  expect(() => finish(verifyCollection(opened(groupless)))).toThrow('of a missing group')
  for (const store of [nameless, groupless]) {
    expect(isRefused(() => finish(verifyCollection(opened(store))))).toBe(true)
    finish(rebuild(opened(store)))
  }
  const before = pendingIn(storeWith(last))
  expect(pendingIn(groupless)).toEqual(before.filter((text) => text.includes('group 1')))
  expect(pendingIn(nameless).length).toBe(before.length)
  expect(elementsIn(nameless).join()).toMatch(/,consumer group . recovered 0,/)
})

test('a stream whose head is too short is reported, and can be deleted', () => {
  const store = storeWith({ ...last, head: { ...last.head, value: last.head.value.subarray(0, 40) } })
  expect([isRefused(() => opened(store)), deleteSubkeysAt(store, key)]).toEqual([true, true])
})
