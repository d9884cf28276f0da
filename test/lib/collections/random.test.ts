// The chances of random members after deletes that leave the others crowded together.
import { expect, test } from 'vitest'
import { StoredHash } from '../../../lib/collections/structures/hash.ts'
import { StoredSet } from '../../../lib/collections/structures/set.ts'
import { isMemberKey } from '../../../lib/collections/structures/subkeys.ts'
import { sampleInCi } from '../../support/ci-size.ts'
import { all, MemoryStore } from './support/store.ts'

const key = Buffer.from('k')
const nameOf = (i: number) => Buffer.from(`${'common:'.repeat(i % 2 === 0 ? 1 : 10)}${i}`)

/** It keeps the members whose position in a scan, from 0 to 1, passes `stays`, and then adds new ones. */
function thinned(stays: (position: number) => boolean, added = 0, count = 20_000) {
  const store = new MemoryStore()
  const set = new StoredSet(store, key, undefined)
  for (let i = 0; i < count; i++) set.insert(nameOf(i))
  for (const [i, member] of all(set.reader()).entries()) if (!stays(i / count)) set.remove(member)
  for (let i = 0; i < added; i++) set.insert(nameOf(count + i))
  set.save()
  return { store, set }
}

/** The draws that fall on each tenth of the scan, divided by the expected number. */
function sharesOf(set: StoredSet, drawn: Buffer[]): number[] {
  const tenths = new Map(all(set.reader()).map((member, i) => [String(member), Math.floor((10 * i) / set.size)]))
  const shares = Array(10).fill(0)
  for (const member of drawn) shares[tenths.get(String(member)) as number] += 10 / drawn.length
  return shares
}

test.each<[string, (position: number) => boolean, number?]>(
  sampleInCi(
    [
      ['all', () => true],
      ['the last 60 %', (at) => at >= 0.4],
      ['the last 40 %', (at) => at >= 0.6],
      ['the last 10 %', (at) => at >= 0.9],
      ['the last 10', (at) => at >= 0.9995],
      ['the first 1 %', (at) => at < 0.01],
      ['1 % in the middle', (at) => at >= 0.5 && at < 0.51],
      ['several stretches', (at) => (at * 7) % 1 < 0.05],
      ['the last 2 % and many new ones', (at) => at >= 0.98, 3_000],
      ['a small stretch in the middle and many new ones', (at) => at >= 0.3 && at < 0.33, 4_000]
    ],
    5
  )
)('each member has about the same chance if a scan has left %s', (_, stays, added) => {
  const { store, set } = thinned(stays, added)
  for (const [count, isDistinct] of [
    [1, true],
    [8, true],
    [20, false]
  ] as const) {
    store.coldShare = count === 8 ? 0.05 : 0
    const drawn = Array.from({ length: 1_000 / count }, () => all(set.sample(count, isDistinct))).flat()
    expect(drawn).toHaveLength(1_000)
    for (const share of sharesOf(set, drawn)) expect(Math.abs(share - 1), `${count} at once`).toBeLessThan(0.4)
  }
})

test('a draw from evenly spread members takes a few reads', () => {
  const { store, set } = thinned(() => true, 0, 5_000)
  store.counts.reads = 0
  for (let i = 0; i < 200; i++) all(set.sample(1, true))
  expect(store.counts.reads / 200).toBeLessThan(6.5)
})

test('the fields that a scan of a hash has left are all drawn, with their values', () => {
  const hash = new StoredHash(new MemoryStore(), key, undefined)
  for (let i = 0; i < 5_000; i++) hash.set(nameOf(i), Buffer.from(`${i}`))
  for (const [field] of all(hash.reader()).slice(0, -40)) hash.remove(field)
  const drawn = Array.from({ length: 500 }, () => String(all(hash.sample(1, true))))
  expect(new Set(drawn)).toEqual(new Set(all(hash.reader()).map(String)))
})

test('a draw reports damage if a count of the stored members contradicts the head', () => {
  const { store, set } = thinned(() => true, 0, 1_000)
  const keys = [...store.subkeys.keys()].map((text) => Buffer.from(text, 'latin1')).filter(isMemberKey)
  for (const lost of keys.slice(3)) store.delSubkey(lost)
  expect(() => all(set.sample(5, true))).toThrow('its head counts 1000 members, but it has 3')
})
