// Items are inserted into a tree and removed from it, in sorted runs or with a postponed save, while reads fail at random.
import { expect, it } from 'vitest'
import { BTree, type BTreeState } from '../../../lib/collections/structures/b-tree.ts'
import { keyBytesOf } from '../../../lib/collections/structures/nodes.ts'
import { itemOf, positionAfter, scoreAt } from '../../../lib/collections/structures/scores.ts'
import { StoredSortedSet } from '../../../lib/collections/structures/sorted-set.ts'
import { verifyCollection } from '../../../lib/collections/structures/verify.ts'
import { Walk } from '../../../lib/collections/structures/walk.ts'
import { all, finish, MemoryStore, retried } from './support/store.ts'

it.each([0, 40, 400])('keeps a tree with members of up to %i bytes like a sorted array', (bytesMax) => {
  const store = new MemoryStore(bytesMax + 1)
  store.coldShare = 0.02
  const owner = { store, key: Buffer.from('key'), id: store.randomBytes(12) }
  const below = (count: number) => Math.floor(store.random() * count)
  const itemsOf = (scores: number[]) => scores.map((n) => itemOf(n, Buffer.alloc(Math.abs(n * 37) % (bytesMax + 1))))
  const model = new Set<number>()
  let state: BTreeState = { isPacked: true, content: Buffer.alloc(0), size: 0, nextPage: 0 }
  for (let round = 0; round < 30; round++) {
    const tree = new BTree(owner, state, keyBytesOf.item)
    const [isAtFront, isRemoving, share] = [round % 5 === 4, round % 5 === 3, [0.05, 0.5, 1][below(3)] as number]
    const length = 1 + below(round < 4 ? 60 : 800)
    const start = Math.min(0, ...model) + (isAtFront ? -length : below(2) * below(model.size))
    const scores = Array.from({ length }, (_, i) => start + i).filter(
      (score, i) => model.has(score) === isRemoving && (i === 0 || store.random() < share)
    )
    const items = itemsOf(scores)
    const change = (at: number) =>
      isRemoving ? tree.removeRun(items, at, positionAfter) : tree.insertRun(items, at, positionAfter)
    if (isAtFront) retried(() => tree.step(() => tree.extend(items, 'front')))
    else for (let at = 0; at < items.length;) at += retried(() => tree.step(() => change(at)))
    for (const score of scores) model[isRemoving ? 'delete' : 'add'](score)
    tree.pages.write(0)
    state = { isPacked: tree.isPacked, content: tree.content, size: tree.size, nextPage: tree.pages.next }
    const walk = new Walk(owner, state, keyBytesOf.item, (fault) => expect.fail(fault))
    const found = all(walk.reader).map((item) => scoreAt(item, 0))
    expect(found.join()).toBe([...model].sort((a, b) => a - b).join())
    expect([tree.size, walk.pages]).toEqual([model.size, store.subkeys.size])
  }
})

it('counts in place while the save is postponed, but changes no stored page and undoes a failed step', () => {
  const store = new MemoryStore()
  const key = Buffer.from('key')
  const open = () => new StoredSortedSet(store, key, store.get(key))
  const memberOf = (index: number) => Buffer.from(String(index).padStart(100, '0'))
  const scores: number[] = []
  for (let round = 0; round < 6; round++) {
    const stored = [...store.subkeys.values(), ...[...store.heads.values()].map(({ value }) => value)]
    const before = Buffer.concat(stored)
    const set = open()
    store.coldShare = round === 0 ? 0 : 0.2
    for (let i = 0; i < (round === 0 ? 3_000 : 300); i++) {
      const index = round === 0 ? i : Math.floor(store.random() * scores.length)
      const score = store.random() - 0.5
      retried(() => set.add(memberOf(index), score))
      scores[index] = score
      if (round === 0) continue
      expect(set.postpone()).toBe(true)
      if (i === 150) set.save()
      expect(retried(() => set.rankOf(memberOf(index)))).toBe(scores.filter((other) => other < score).length)
    }
    store.coldShare = 0
    set.save()
    expect(Buffer.concat(stored).equals(before)).toBe(true)
    finish(verifyCollection(open()))
  }
})

it('removes a member whose score is damaged, and not its neighbour', () => {
  const store = new MemoryStore()
  const key = Buffer.from('key')
  const sound = new StoredSortedSet(store, key, undefined)
  for (const [score, member] of ['a', 'b', 'c'].entries()) sound.add(Buffer.from(member), score)
  sound.save()
  const head = store.get(key)?.value as Buffer
  const item = itemOf(Number.NaN, Buffer.from('c'))
  head.set(item, head.length - item.length)
  const set = new StoredSortedSet(store, key, store.get(key))
  expect([set.scoreOf(Buffer.from('c')), set.rankOf(Buffer.from('c'))]).toEqual([Number.NaN, 2])
  set.remove(Buffer.from('c'))
  expect(all(set.reader()).map(({ member }) => String(member))).toEqual(['a', 'b'])
})
