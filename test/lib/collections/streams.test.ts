// Streams and their groups, compared with arrays and maps. Reads fail at random, so each step has to be repeatable.
import { expect, it } from 'vitest'
import { copyTo } from '../../../lib/collections/structures/any.ts'
import { visitEach } from '../../../lib/collections/structures/store.ts'
import { claim, claimIdle, deliverAgain, deliverNew } from '../../../lib/collections/structures/streams/delivery.ts'
import { addGroup, findGroup, type StoredGroup } from '../../../lib/collections/structures/streams/group.ts'
import {
  idAtTime,
  idBytesOf,
  lowestId,
  parseId,
  parseIdBytes,
  streamIdOf,
  textOfId
} from '../../../lib/collections/structures/streams/ids.ts'
import { StoredStream } from '../../../lib/collections/structures/streams/stream.ts'
import { addAndTrim, excessOf, type Trim } from '../../../lib/collections/structures/streams/trim.ts'
import { verifyCollection } from '../../../lib/collections/structures/verify.ts'
import { campaign } from '../../support/campaign.ts'
import { all, finish, MemoryStore, retried } from './support/store.ts'

const key = Buffer.from('key')
const groupName = Buffer.from('group')
const seeds = campaign('streams against models', { short: 3, long: 100 })
const idOf = (ms: number) => streamIdOf(ms, 0)
const msOf = (id: Buffer) => Number.parseInt(textOfId(id), 10)
const open = (store: MemoryStore, at = key) => new StoredStream(store, at, store.get(at))

function add(stream: StoredStream, ms: number, value: string, trim?: Trim): void {
  const entry = { id: idOf(ms), fields: [Buffer.from('f'), Buffer.from(value)] }
  finish(addAndTrim(stream, entry, trim === undefined ? 0 : retried(() => excessOf(stream, trim, entry.id))))
}

/** The owner and the number of deliveries of each pending entry, and the same through each consumer. */
function pendingIn(group: StoredGroup): [string[], string[]] {
  const [whole, byConsumer]: [string[], string[]] = [[], []]
  const { store } = group.stream
  finish(
    visitEach(store, retried(() => group.pending()).reader, (one) =>
      whole.push(`${msOf(one.id)} ${group.ownerOf(one)} ${one.deliveries}`)
    )
  )
  for (const consumer of all(retried(() => group.consumers()).reader))
    for (const one of all(retried(() => group.pending({ consumer })).reader))
      byConsumer.push(`${msOf(one.id)} ${consumer.name} ${one.deliveries}`)
  return [whole.sort(), byConsumer.sort()]
}

it.each(Array.from({ length: seeds }, (_, i) => i + 1))(
  'keeps a stream and a group like their models, seed %i',
  (seed) => {
    const store = new MemoryStore(seed)
    const below = (count: number) => Math.floor(store.random() * count)
    const padding = 'p'.repeat([0, 100, 300][seed % 3] as number)
    const entries = new Map<number, string>()
    const pending = new Map<number, { owner: string; deliveries: number }>()
    let [ms, delivered] = [0, 0]
    const pendingIds = () => [...pending.keys()].sort((a, b) => a - b)
    const step = (stream: StoredStream, group: StoredGroup) => {
      const [choice, owner, countMax] = [below(200), `${below(2) ? padding : ''}c${below(4)}`, 1 + below(4)]
      const { consumer } = retried(() => group.meet(Buffer.from(owner), ms))
      const found: number[] = []
      const wanted = (ids: number[]) => expect(found).toEqual(ids.slice(0, countMax))
      if (choice < 90) {
        const keep = below(100) === 0 ? below(500) : undefined
        entries.set(++ms, `${below(3) ? '' : padding}${ms}`)
        add(stream, ms, entries.get(ms) as string, keep === undefined ? undefined : { keep, isApproximate: false })
        for (const id of entries.keys()) if (keep !== undefined && entries.size > keep) entries.delete(id)
      } else if (choice < 100) {
        const id = 1 + below(ms)
        expect(retried(() => stream.remove(idOf(id)))).toBe(entries.delete(id))
      } else if (choice < 140) {
        finish(deliverNew(group, { consumer, countMax }, true, ({ id }) => found.push(msOf(id))))
        wanted([...entries.keys()].filter((id) => id > delivered))
        for (delivered of found) pending.set(delivered, { owner, deliveries: 1 })
      } else if (choice < 150) {
        finish(deliverAgain(group, { consumer, countMax }, lowestId, (id) => found.push(msOf(id))))
        wanted(pendingIds().filter((id) => pending.get(id)?.owner === owner))
        for (const id of found) if (entries.has(id)) (pending.get(id) as { deliveries: number }).deliveries++
      } else if (choice < 165) {
        const [from, options] = [below(ms), { consumer: () => consumer, nowMs: ms, minIdleMs: 0, isIdOnly: false }]
        finish(claimIdle(group, idOf(from), countMax, options, (id) => found.push(msOf(id))))
        wanted(pendingIds().filter((id) => id >= from))
        for (const id of found)
          if (entries.has(id)) pending.set(id, { owner, deliveries: (pending.get(id)?.deliveries as number) + 1 })
          else pending.delete(id)
      } else if (choice < 199) {
        const id = below(ms)
        expect(retried(() => group.acknowledge(idOf(id)))).toBe(pending.delete(id))
      } else {
        const own = pendingIds().filter((id) => pending.get(id)?.owner === owner)
        expect(finish(group.deleteConsumer(consumer))).toBe(own.length)
        for (const id of own) pending.delete(id)
      }
    }
    const compare = (stream: StoredStream) => {
      finish(verifyCollection(stream))
      expect(all(stream.reader()).map(({ id, fields }) => [msOf(id), String(fields[1])])).toEqual([...entries])
      const model = [...pending].map(([id, { owner, deliveries }]) => `${id} ${owner} ${deliveries}`).sort()
      expect(pendingIn(retried(() => findGroup(stream, groupName)) as StoredGroup)).toEqual([model, model])
    }
    const first = open(store)
    addGroup(first, groupName, { lastId: lowestId, entriesRead: undefined })
    first.save()
    store.coldShare = 0.05
    for (let round = 0; round < 300; round++) {
      const stream = open(store)
      const group = retried(() => findGroup(stream, groupName)) as StoredGroup
      for (let steps = 1 + below(12); steps > 0; steps--) step(stream, group)
      finish(stream.saveInSlices())
      if (round % 60 === 5) compare(open(store))
    }
    const copy = Buffer.from('copy')
    finish(copyTo(open(store), store, copy))
    compare(open(store, copy))
    open(store, copy).deleteSubkeys()
    store.delHead(copy)

    const emptied = open(store)
    finish((retried(() => findGroup(emptied, groupName)) as StoredGroup).delete())
    add(emptied, ++ms, '', { keep: 0, isApproximate: false })
    finish(emptied.saveInSlices())
    // Only the owner is left of its subkeys.
    expect([open(store).exists, msOf(open(store).lastId), store.subkeys.size]).toEqual([true, ms, 1])
  }
)

it.each(Array.from({ length: seeds }, (_, i) => i + 1))('changes many ids at once like the models, seed %i', (seed) => {
  const store = new MemoryStore(seed)
  const below = (count: number) => Math.floor(store.random() * count)
  const padding = 'p'.repeat(seed % 2 === 0 ? 300 : 0)
  const entries = new Set<number>()
  const pending = new Map<number, [owner: string, deliveries: number]>()
  const remove = (from: { delete(id: number): boolean }, ids: number[]) => ids.filter((id) => from.delete(id)).length
  let ms = 0
  /** Neighbours, every third id, or ids in any order with repetitions. */
  const someIds = (): number[] => {
    const [length, first, stride] = [5 + below(below(3) ? 900 : 40), below(ms), [0, 1, 1, 3][below(4)] as number]
    return Array.from({ length }, (_, i) => first + (stride === 0 ? below(length) : stride * i))
  }
  const first = open(store)
  addGroup(first, groupName, { lastId: lowestId, entriesRead: undefined })
  first.save()
  store.coldShare = 0.02
  for (let round = 0; round < 17; round++) {
    const [stream, owner, ids] = [open(store), `${padding}c${below(3)}`, someIds()]
    const group = retried(() => findGroup(stream, groupName)) as StoredGroup
    const { consumer } = retried(() => group.meet(Buffer.from(owner), 1))
    const options = { consumer: () => consumer, nowMs: 1, minIdleMs: 0, isIdOnly: false, isForced: below(2) === 0 }
    const sorted = [...pending.keys()].sort((a, b) => a - b)
    const own = sorted.filter((id) => pending.get(id)?.[0] === owner)
    const [found, countMax] = [[] as number[], ids.length]
    const note = (id: Buffer) => found.push(msOf(id))
    const take = (id: number) => pending.set(id, [owner, (pending.get(id)?.[1] ?? 1) + 1])
    const choice = round % 8
    if (choice < 2) {
      const added = Array.from({ length: round === 0 ? 2_200 : countMax }, () => ++ms)
      const entryOf = (id: number) => ({ id: idOf(id), fields: [key, Buffer.from(id % 3 ? '' : padding)] })
      retried(() => stream.insertNew(added.map(entryOf)))
      finish(deliverNew(group, { consumer, countMax: ms }, true, ({ id }) => note(id)))
      expect(found).toEqual(added)
      for (const id of added) entries.add(id) && pending.set(id, [owner, 1])
    } else if (choice === 2) expect(finish(stream.removeAll(ids.map(idOf)))).toBe(remove(entries, ids))
    else if (choice === 3) expect(finish(group.acknowledgeAll(ids.map(idOf)))).toBe(remove(pending, ids))
    else if (choice === 4) {
      finish(claim(group, ids.map(idOf), options, ({ id }) => note(id)))
      expect(found).toEqual(ids.filter((id) => entries.has(id) && (options.isForced || pending.has(id))))
      for (const id of ids) if (!entries.has(id)) pending.delete(id)
      for (const id of found) take(id)
    } else if (choice === 5) {
      const rest = sorted.filter((id) => id >= (ids[0] as number))
      const next = finish(claimIdle(group, idOf(ids[0] as number), countMax, options, note))
      expect([found, msOf(next)]).toEqual([rest.slice(0, countMax), rest[countMax] ?? 0])
      for (const id of found) entries.has(id) ? take(id) : pending.delete(id)
    } else if (choice === 6) {
      finish(deliverAgain(group, { consumer, countMax }, lowestId, note))
      expect(found).toEqual(own.slice(0, countMax))
      for (const id of found) if (entries.has(id)) take(id)
    } else expect(finish(group.deleteConsumer(consumer))).toBe(remove(pending, own))
    finish(stream.saveInSlices())
    if (round % 5 !== 1) continue
    finish(verifyCollection(open(store)))
    expect(String(all(open(store).reader()).map(({ id }) => msOf(id)))).toBe(String([...entries]))
    const model = [...pending].map(([id, rest]) => `${id} ${rest.join(' ')}`).sort()
    expect(pendingIn(group).map(String)).toEqual([model, model].map(String))
  }
  const emptied = open(store)
  finish((retried(() => findGroup(emptied, groupName)) as StoredGroup).delete())
  finish(emptied.removeAll([...entries].map(idOf)))
  finish(emptied.saveInSlices())
  expect(store.subkeys.size).toBe(1)
})

it('parses and prints the bytes of ids like their texts', () => {
  const halves = [
    '',
    ' 1',
    'x',
    '007',
    0,
    9,
    10,
    1e9 - 1,
    1e9,
    1e12 + 7,
    1e15 - 1,
    2 ** 53 - 1,
    2n ** 64n - 1n,
    2n ** 64n
  ]
  for (const text of halves.flatMap((a) => [`${a}`, `${a}-1-1`, ...halves.map((b) => `${a}-${b}`)])) {
    const id = parseId(text)
    expect(parseIdBytes(Buffer.from(text))?.toString('hex'), text).toBe(id?.toString('hex'))
    if (id !== undefined) expect(String(idBytesOf(id))).toBe(textOfId(id))
  }
})

it('trims approximately in steps, and keeps a short stream within half of its length more', () => {
  for (const [keep, longest] of [
    [1_000, 1_099],
    [20, 29],
    [1, 1],
    [0, 0]
  ] as const) {
    const stream = open(new MemoryStore())
    const sizes: number[] = []
    for (let ms = 1; ms <= 1_300; ms++) {
      add(stream, ms, 'v', { keep, isApproximate: true })
      if (ms > keep) sizes.push(stream.size)
    }
    expect([Math.min(...sizes), Math.max(...sizes)]).toEqual([keep, longest])
  }
})

it('trims very many entries in several batches, and adds the new one in the last', () => {
  const store = new MemoryStore()
  const long = open(store)
  for (let ms = 1; ms <= 50_100; ms++) long.insert({ id: idOf(ms), fields: [] })
  finish(long.saveInSlices())
  const stored: number[][] = []
  store.flush = function* () {
    stored.push([open(store).size, msOf(open(store).lastId)])
    yield
  }
  const stream = open(store)
  add(stream, 60_000, 'v', { keep: 2, isApproximate: false })
  finish(stream.saveInSlices())
  expect(stored).toEqual([[100, 50_100]])
  expect(all(open(store).reader()).map(({ id }) => msOf(id))).toEqual([50_100, 60_000])
})

it('gives a higher id whatever the clock says', () => {
  const after = (last: string, nowMs: number) => ((id) => id && textOfId(id))(idAtTime(parseId(last) as Buffer, nowMs))
  const highest = String(2n ** 64n - 1n)
  expect([after('5-3', 6.7), after('5-3', 5), after('5-255', 1), after(`5-${highest}`, 1)]).toEqual([
    '6-0',
    '5-4',
    '5-256',
    '6-0'
  ])
  expect([after(`${highest}-0`, 1), after(`${highest}-${highest}`, 1)]).toEqual([`${highest}-1`, undefined])
})
