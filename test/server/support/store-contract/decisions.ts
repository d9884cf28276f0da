// Decisions: atomic steps that read entries and write what depends on them.
import { expect, test } from 'vitest'
import type { Key } from '../../../../server/core/store/store.ts'
import { add, bytes, put, rangeOf, type Subject, text } from './subject.ts'

export function testDecisions(subject: Subject): void {
  test('decisions run one after the other, in the order of their calls', async () => {
    const sums = await Promise.all(Array.from({ length: 100 }, () => subject.store.decide(add('n'))))
    expect(sums).toEqual(Array.from({ length: 100 }, (_, i) => i + 1))
    expect(await subject.values('n')).toEqual(['100'])
  })

  test('decisions see earlier writes and their own', async () => {
    await subject.store.write([put('a', '1'), put('b', '1'), put('c', '1')])
    void subject.store.write([put('a', '2')])
    const seen = await subject.store.decide({
      keys: ['a', 'b', 'c', 'd'].map(bytes),
      decide: (view) => {
        const see = (key: string) => text(view.get(bytes(key))?.value)
        const before = [see('a'), see('d')]
        view.put(bytes('d'), bytes('new'))
        view.del(bytes('a'))
        view.deleteRange(rangeOf('b', 'c'))
        return [...before, see('a'), see('b'), see('c'), see('d')]
      }
    })
    expect(seen).toEqual(['2', undefined, undefined, undefined, '1', 'new'])
    expect(await subject.content()).toEqual(['c=1', 'd=new'])
  })

  test('an exception rejects only its decision, whose writes are undone', async () => {
    const outcomes = await Promise.allSettled([
      subject.store.decide(add('n')),
      subject.store.decide({
        keys: [bytes('n')],
        decide: (view) => {
          view.put(bytes('n'), bytes('1000'))
          throw new RangeError('not today')
        }
      }),
      subject.store.decide(add('n'))
    ])
    const told = outcomes.map((one) => (one.status === 'fulfilled' ? one.value : (one.reason as Error).message))
    expect(told).toEqual([1, 'not today', 2])
    expect(await subject.values('n')).toEqual(['2'])
  })

  test('a key that was not named is read, or over a remote server refused', async () => {
    await subject.store.write([put('other', 'v')])
    const read = subject.store.decide({ keys: [], decide: (view) => text(view.get(bytes('other'))?.value) })
    const [outcome, sum] = await Promise.all([read.catch(String), subject.store.decide(add('n'))])
    expect([outcome, sum]).toEqual(['reads' in subject.store ? 'v' : expect.stringContaining('named'), 1])
  })

  test('a decision without writes changes nothing', async () => {
    await subject.store.write([put('a', '1'), put('b', '2')])
    const [before] = await subject.store.getEntries([bytes('a')])
    const keys = [bytes('a'), bytes('b')]
    const seen = await subject.store.decide({
      keys,
      decide: (view) => keys.map((key: Key) => text(view.get(key)?.value))
    })
    expect(seen).toEqual(['1', '2'])
    expect((await subject.store.getEntries([bytes('a')]))[0]).toEqual(before)
  })
}
