// Sorted runs of items are inserted into a tree and removed from it, while reads fail at random.
import { expect, it } from 'vitest'
import { BTree, type BTreeState } from '../../../lib/collections/structures/b-tree.ts'
import { keyBytesOf } from '../../../lib/collections/structures/nodes.ts'
import { itemOf, Position, scoreAt } from '../../../lib/collections/structures/scores.ts'
import { Walk } from '../../../lib/collections/structures/walk.ts'
import { all, MemoryStore, retried } from './support/store.ts'

it.each([0, 40, 400])('keeps a tree with members of up to %i bytes like a sorted array', (bytesMax) => {
  const store = new MemoryStore(bytesMax + 1)
  store.coldShare = 0.02
  const owner = { store, key: Buffer.from('key'), id: store.randomBytes(12) }
  const below = (count: number) => Math.floor(store.random() * count)
  const itemsOf = (scores: number[]) => scores.map((n) => itemOf(n, Buffer.alloc(Math.abs(n * 37) % (bytesMax + 1))))
  const probeOf = (item: Buffer) => new Position(item, 'both', true)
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
      isRemoving ? tree.removeRun(items, at, probeOf) : tree.insertRun(items, at, probeOf)
    if (isAtFront) retried(() => tree.step(() => tree.extend(items, 'front')))
    else for (let at = 0; at < items.length; ) at += retried(() => tree.step(() => change(at)))
    for (const score of scores) model[isRemoving ? 'delete' : 'add'](score)
    tree.pages.write(0)
    state = { isPacked: tree.isPacked, content: tree.content, size: tree.size, nextPage: tree.pages.next }
    const walk = new Walk(owner, state, keyBytesOf.item, (fault) => expect.fail(fault))
    const found = all(walk.reader).map((item) => scoreAt(item, 0))
    expect(found.join()).toBe([...model].sort((a, b) => a - b).join())
    expect([tree.size, walk.pages]).toEqual([model.size, store.subEntries.size])
  }
})
