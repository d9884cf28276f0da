// Random operations on each type, compared with arrays and maps. Reads fail at random, so each step has to be repeatable.
import { describe, expect, it } from 'vitest'
import { type AnyCollection, classes, collectionOf } from '../../../../lib/collections/structures/any.ts'
import type { Collection } from '../../../../lib/collections/structures/collection.ts'
import { itemsOf } from '../../../../lib/collections/structures/elements.ts'
import { StoredHash } from '../../../../lib/collections/structures/hash.ts'
import { StoredList } from '../../../../lib/collections/structures/list.ts'
import type { Scored } from '../../../../lib/collections/structures/scores.ts'
import { StoredSet } from '../../../../lib/collections/structures/set.ts'
import { StoredSortedSet } from '../../../../lib/collections/structures/sorted-set.ts'
import { streamIdOf } from '../../../../lib/collections/structures/streams/ids.ts'
import { verifyCollection } from '../../../../lib/collections/structures/verify.ts'
import { all, finish, MemoryStore, retried } from '../../../lib/collections/support/store.ts'
import { campaign } from '../../../support/campaign.ts'

const key = Buffer.from('key')
const seeds = campaign('collections against models', { short: 4, long: 100 })
const texts = (values: readonly Buffer[]) => values.map(String)
const same = (found: unknown, wanted: unknown) => {
  if (JSON.stringify(found) !== JSON.stringify(wanted)) expect(found).toEqual(wanted)
}

interface Draws {
  below(count: number): number
  name(count: number): string
  isAdding(): boolean
}

/** The collection grows for half of the rounds and then shrinks. Several steps share a command. */
function run<Kind extends AnyCollection>(
  seed: number,
  Type: new (...opened: ConstructorParameters<typeof StoredList>) => Kind,
  step: (collection: Kind, draws: Draws) => void,
  compare: (collection: Kind) => void
): MemoryStore {
  const store = new MemoryStore(seed)
  store.coldShare = 0.05
  const below = (count: number) => Math.floor(store.random() * count)
  // Long members have a common beginning, so that the tree cannot compare them by their first bytes.
  const padding = [0, 30, 120, 260][seed % 4] as number
  const name = (count: number) => ((n) => `${'p'.repeat(n % 3 === 0 ? 0 : padding + (n % 11))}${n}`)(below(count))
  const rounds = 700
  let collection: Kind | undefined
  for (let round = 0; round < rounds; round++) {
    const entry = store.get(key)
    if (round % 2 === 0 || collection?.exists !== true) collection = new Type(store, key, entry)
    const draws = { below, name, isAdding: () => store.random() < (round < rounds / 2 ? 0.85 : 0.3) }
    for (let steps = round % 3 === 0 ? 1 : below(20); steps > 0; steps--) step(collection, draws)
    finish(collection.saveInSlices())
    if (round % 70 !== 0 && round !== 3) continue
    const saved = collectionOf(store, key, store.get(key))
    if (saved !== undefined) finish(verifyCollection(saved))
    compare(new Type(store, key, store.get(key)))
  }
  return store
}

describe.each(Array.from({ length: seeds }, (_, i) => i + 1))('seed %i', (seed) => {
  it('keeps a list like an array, and leaves no subkey behind', () => {
    const model: string[] = []
    const step = (list: StoredList, { below, name, isAdding }: Draws) => {
      const [value, index, isLast, choice] = [name(500), below(model.length + 1), below(2) === 0, below(20)]
      const bytes = Buffer.from(value)
      if (isAdding()) {
        const at = choice < 6 ? index : isLast ? model.length : 0
        retried(() => list.insertAt(at, bytes))
        model.splice(at, 0, value)
      } else if (choice < 10) same(retried(() => list.pop(isLast))?.toString(), isLast ? model.pop() : model.shift())
      else if (choice < 13) {
        same(
          retried(() => list.set(index, bytes)),
          index < model.length
        )
        if (index < model.length) model[index] = value
      } else if (choice < 15) {
        const popped: Buffer[] = []
        finish(list.popMany(3, isLast, (item) => popped.push(item)))
        same(texts(popped), isLast ? model.splice(-3).reverse() : model.splice(0, 3))
      } else if (choice < 19) {
        const end = Math.min(model.length, index + below(8))
        finish(list.removeRanks({ start: index, end }))
        model.splice(index, end - index)
      } else {
        const places = model.flatMap((item, i) => (item === value ? i : []))
        const removed = isLast ? places.slice(-2) : places.slice(0, 2)
        same(finish(list.remove(bytes, isLast, 2)), removed.length)
        for (const i of removed.reverse()) model.splice(i, 1)
      }
      same([list.size, retried(() => list.at(index))?.toString()], [model.length, model[index]])
    }
    const store = run(seed, StoredList, step, (list: StoredList) => {
      same(texts(all(list.reader())), model)
      same(texts(all(list.reader(list.ranksBetween(5, -7), true))), model.slice(5, -6).reverse())
    })
    const list = new StoredList(store, key, store.get(key))
    finish(list.removeRanks({ start: 0, end: list.size }))
    list.save()
    expect([store.heads.size, store.subkeys.size, store.counts.ranges]).toEqual([0, 0, 0])
  })

  it('keeps a sorted set like a sorted array, and leaves no subkey behind', () => {
    const model: [number, string][] = []
    const special = [0, -0, Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY, 0.1]
    const pairsOf = (elements: readonly Scored[]) =>
      elements.map(({ score, member }) => [String(score), String(member)])
    const step = (set: StoredSortedSet, { below, name, isAdding }: Draws) => {
      const [member, choice] = [name(5_000), below(10)]
      const score = special[below(20)] ?? below(100) - 50
      const bytes = Buffer.from(member)
      const rank = model.findIndex(([, other]) => other === member)
      same(retried(() => set.rankOf(bytes)) ?? -1, rank)
      if (isAdding()) {
        const outcome = rank < 0 ? 'added' : model[rank]?.[0] === score ? 'same' : 'changed'
        same(retried(() => set.add(bytes, score)).outcome, outcome)
        if (rank >= 0) model.splice(rank, 1)
        const at = model.findIndex(([s, m]) => s > score || (s === score && m > member))
        model.splice(at < 0 ? model.length : at, 0, [score, member])
      } else if (choice < 4) {
        same(
          retried(() => set.remove(bytes)),
          rank >= 0
        )
        if (rank >= 0) model.splice(rank, 1)
      } else if (choice < 8)
        same(retried(() => set.pop(choice < 6))?.member.toString(), model.splice(choice < 6 ? -1 : 0, 1)[0]?.[1])
      else {
        const [min, max] = [
          { value: score, isExclusive: choice === 8 },
          { value: score + 1, isExclusive: true }
        ]
        const { start, end } = retried(() => set.ranksByScore(min, max))
        same(start, model.filter(([s]) => (min.isExclusive ? s <= score : s < score)).length)
        same(end, Math.max(start, model.filter(([s]) => s < score + 1).length))
        finish(set.removeRanks({ start, end: Math.min(end, start + 4) }))
        model.splice(start, Math.min(end - start, 4))
      }
    }
    const store = run(seed, StoredSortedSet, step, (set: StoredSortedSet) =>
      same(
        pairsOf(all(set.reader())),
        model.map(([score, member]) => [String(score), member])
      )
    )
    const set = new StoredSortedSet(store, key, store.get(key))
    finish(set.popMany(set.size, true, () => {}))
    set.save()
    expect([store.heads.size, store.subkeys.size]).toEqual([0, 0])
  })

  it('keeps a hash like a map, and a set like a set', () => {
    const fields = new Map<string, string>()
    const hashStep = (hash: StoredHash, { name, isAdding }: Draws) => {
      const [field, value] = [name(1_000), name(1_000)]
      const bytes = Buffer.from(field)
      same(retried(() => hash.get(bytes))?.toString(), fields.get(field))
      if (!isAdding())
        return same(
          retried(() => hash.remove(bytes)),
          fields.delete(field)
        )
      same(
        retried(() => hash.set(bytes, Buffer.from(value))),
        !fields.has(field)
      )
      fields.set(field, value)
    }
    run(seed, StoredHash, hashStep, (hash: StoredHash) => {
      const found = all(hash.reader()).map(texts)
      if (hash.id === undefined) same(found, [...fields])
      else same(found.sort(), [...fields].sort())
    })
    const members = new Set<string>()
    const setStep = (set: StoredSet, { name, isAdding }: Draws) => {
      const member = name(1_000)
      if (!isAdding())
        return same(
          retried(() => set.remove(Buffer.from(member))),
          members.delete(member)
        )
      same(
        retried(() => set.insert(Buffer.from(member))),
        !members.has(member)
      )
      members.add(member)
    }
    run(seed, StoredSet, setStep, (set: StoredSet) => same(texts(all(set.reader())).sort(), [...members].sort()))
  })
})

describe.each(['list', 'hash', 'set', 'sortedSet', 'stream'] as const)('insertNew of a %s', (type) => {
  it.each(Array.from({ length: 3 * seeds }, (_, i) => i + 1))('gives what single inserts give, seed %i', (seed) => {
    const [store, single] = [new MemoryStore(seed), new MemoryStore(seed)]
    store.coldShare = 0.05
    const below = (count: number) => Math.floor(store.random() * count)
    const open = (from: MemoryStore): Collection<unknown> => new classes[type](from, key, from.get(key))
    const [countMax, bytesMax] = [[3, 60, 400][seed % 3] as number, [0, 40, 100, 400][seed % 4] as number]
    const [model, range] = [open(single), { lowest: 0, highest: 0 }]
    const elementOf = (number: number): unknown => {
      const text = Buffer.from(`${number}${'p'.repeat(below(bytesMax))}`)
      if (type === 'stream') return { id: streamIdOf(number, 0), fields: [text, text] }
      return type === 'hash' ? [text, text] : type === 'sortedSet' ? { member: text, score: number >> 1 } : text
    }
    let accepted = 0
    for (let round = 0; round < 6; round++) {
      const isDown = type !== 'stream' && below(3) === 0
      const elements = Array.from({ length: 1 + below(countMax) }, () =>
        elementOf(isDown ? --range.lowest : ++range.highest)
      )
      const collection = open(store)
      if (retried(() => collection.insertNew(elements))) accepted++
      else for (const element of elements) retried(() => collection.insert(element))
      for (const element of elements) model.insert(element)
      collection.save()
      model.save()
      const saved = open(store)
      finish(verifyCollection(saved as AnyCollection))
      const contentOf = (one: Collection<unknown>): string[] => {
        const elements = all(one.reader()).map((element) =>
          itemsOf((type === 'stream' ? { kind: 'entry', ...(element as object) } : element) as never).join()
        )
        return one.id !== undefined && (type === 'hash' || type === 'set') ? elements.sort() : elements
      }
      expect([saved.isCompact, saved.id === undefined]).toEqual([model.isCompact, model.id === undefined])
      if (round % 2 === 1) same(contentOf(saved), contentOf(model))
    }
    if (type === 'list' || type === 'stream') expect(accepted).toBe(6)
  })
})
