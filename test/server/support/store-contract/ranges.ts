// Removing ranges, and reading them in pages.
import { beforeEach, expect, test } from 'vitest'
import { all, bytes, del, deleteRange, put, rangeOf, type Subject, text } from './subject.ts'

export function testRanges(subject: Subject, pins: boolean): void {
  beforeEach(() =>
    subject.store.write([
      ...['a', 'b', 'ba', 'c'].map((key) => put(key, key.toUpperCase())),
      put('\xff', 'high'),
      put('\xff\xff', 'last')
    ])
  )

  test.each([
    ['all', undefined, undefined, []],
    ['from a key on', 'ba', undefined, ['a', 'b']],
    ['below a key', undefined, 'b', ['b', 'ba', 'c', '\xff', '\xff\xff']],
    ['between two keys', 'b', 'c', ['a', 'c', '\xff', '\xff\xff']],
    ['below the first key', undefined, '', ['a', 'b', 'ba', 'c', '\xff', '\xff\xff']],
    ['between two keys without entries', 'bb', 'bc', ['a', 'b', 'ba', 'c', '\xff', '\xff\xff']]
  ])('removing a range: %s', async (_, gte, lt, left) => {
    await subject.store.write([deleteRange(gte, lt)])
    expect((await subject.content()).map((entry) => entry?.split('=')[0])).toEqual(left)
  })

  test('pages in both directions, with and without values', async () => {
    expect(await subject.content(rangeOf('b', '\xff'))).toEqual(['b=B', 'ba=BA', 'c=C'])
    expect(await subject.content({ ...rangeOf('b', '\xff'), reverse: true })).toEqual(['c=C', 'ba=BA', 'b=B'])
    expect(await subject.content(rangeOf(undefined, ''))).toEqual([])
    const keys = await subject.pinned((view) =>
      view.page({ ...rangeOf('b'), values: false }, { ...all, entriesMax: 2 })
    )
    expect(keys.map(([key, value]) => [text(key), value.length])).toEqual([
      ['b', 0],
      ['ba', 0]
    ])
  })

  test('pages end with the entry that reaches a limit', async () => {
    expect(await subject.content({}, { entriesMax: 2, bytesMax: 2 ** 20 })).toEqual(['a=A', 'b=B'])
    expect(await subject.content({}, { entriesMax: 10, bytesMax: 3 })).toEqual(['a=A', 'b=B'])
    expect(await subject.content({ reverse: true }, { entriesMax: 1, bytesMax: 1 })).toEqual(['\xff\xff=last'])
  })

  test('consecutive pages return every entry once', async () => {
    const keys = Array.from({ length: 500 }, (_, i) => `p${String(i).padStart(4, '0')}`)
    await subject.store.write(keys.map((key) => put(key, 'v'.repeat(20))))
    const found = await subject.pinned(async (view) => {
      const seen: (string | undefined)[] = []
      for (let from: Buffer = bytes('p'); ;) {
        const page = await view.page({ gte: from, lt: bytes('q') }, { entriesMax: 64, bytesMax: 1_000 })
        const last = page.at(-1)?.[0]
        if (last === undefined) return seen
        seen.push(...page.map(([key]) => text(key)))
        from = Buffer.concat([last, Buffer.alloc(1)])
      }
    })
    expect(found).toEqual(keys)
  })

  test('alternating scans in both directions each return every entry once', async () => {
    const keys = Array.from({ length: 40 }, (_, i) => `p${String(i).padStart(2, '0')}`)
    await subject.store.write(keys.map((key) => put(key, key)))
    const seen = await subject.pinned(async (view) => {
      const page = async (range: Parameters<typeof view.page>[0], entriesMax = 7) =>
        (await view.page(range, { entriesMax, bytesMax: 2 ** 20 })).map(([key]) => text(key))
      const [up, down]: [string[], string[]] = [[], []]
      for (let i = 0; i < 3; i++) {
        const gte = bytes(`${up.at(-1) ?? 'p'}\0`)
        const lt = bytes(down.at(-1) ?? 'q')
        expect(await page({ gte, lt: bytes('q') })).toEqual(keys.slice(i * 7, i * 7 + 7))
        up.push(...((await page({ gte, lt: bytes('q') })) as string[]))
        down.push(...((await page({ gte: bytes('p'), lt, reverse: true, values: false })) as string[]))
      }
      // Continues where the last page ended, but with a nearer end of the range.
      const rest = await page({ gte: bytes('p'), lt: bytes('p05'), reverse: true })
      const next = await page({ gte: bytes(`${rest.at(-1)}\0`), lt: bytes('p03') })
      return { up, down, rest, next }
    })
    expect(seen.up).toEqual(keys.slice(0, 21))
    expect(seen.down).toEqual(keys.slice(-21).reverse())
    expect([seen.rest, seen.next]).toEqual([
      ['p04', 'p03', 'p02', 'p01', 'p00'],
      ['p01', 'p02']
    ])
  })

  test(pins ? 'a snapshot does not change' : 'a store without snapshots returns later writes', async () => {
    const view = subject.store.pin()
    await subject.store.write([put('a', 'later'), del('b')])
    const page = await view.page(rangeOf('a', 'c'), all)
    await view.close()
    const before = ['a=A', 'b=B', 'ba=BA']
    expect(page.map(([key, value]) => `${text(key)}=${text(value)}`)).toEqual(pins ? before : ['a=later', 'ba=BA'])
  })
}
