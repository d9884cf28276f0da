// The order and the atomicity of writes.
import { expect, test } from 'vitest'
import { writtenNothing } from '../../../../server/core/store/store.ts'
import { seedOf } from '../../../support/campaign.ts'
import { randomOf } from '../random.ts'
import { add, bytes, del, deleteRange, put, type Subject, text } from './subject.ts'

export function testWrites(subject: Subject): void {
  test('operations of a batch take effect in order', async () => {
    await subject.store.write([put('a', '1'), put('b', '1'), put('c', '1')])
    await subject.store.write([
      put('a', '2'),
      del('a'),
      put('a', '3'),
      put('bb', '2'),
      deleteRange('b', 'c'),
      put('b', '4')
    ])
    expect(await subject.content()).toEqual(['a=3', 'b=4', 'c=1'])
  })

  test('calls take effect in order, awaited or not, synced or not', async () => {
    const random = randomOf(seedOf('order of writes'))
    const calls: Promise<unknown>[] = []
    for (let i = 0; i < 200; i++) {
      const sync = random.below(10) === 0
      if (random.below(3) === 0) calls.push(subject.store.decide(add('n'), { sync }))
      else calls.push(subject.store.write([put('k', String(i)), put('n', String(i))], { sync }))
      if (random.below(20) === 0) await calls.at(-1)
    }
    calls.push(subject.store.write([put('k', 'last'), del('n')]))
    await Promise.all(calls)
    expect(await subject.values('k', 'n')).toEqual(['last', undefined])
  })

  test('concurrent reads see a batch completely or not at all', async () => {
    let isDone = false
    const writing = (async () => {
      for (let i = 0; i < 30; i++) await subject.store.write([put('x', String(i)), put('y', String(i))])
      isDone = true
    })()
    while (!isDone) {
      const seen = await subject.store.decide({
        keys: [bytes('x'), bytes('y')],
        decide: (view) => [text(view.get(bytes('x'))?.value), text(view.get(bytes('y'))?.value)]
      })
      expect(seen[0]).toBe(seen[1])
    }
    await writing
  })

  test('a refused write writes nothing and does not affect others', async () => {
    const long = 'k'.repeat(70_000)
    const outcomes = await Promise.allSettled([
      subject.store.write([put('a', '1')]),
      subject.store.write([put('b', '1'), put(long, '')]),
      subject.store.write([put('c', '1')]),
      subject.store.decide(add('d')),
      subject.store.decide({ keys: [], decide: () => 'nothing' })
    ])
    expect(outcomes.map(({ status }) => status)).toEqual([
      'fulfilled',
      'rejected',
      'fulfilled',
      'fulfilled',
      'fulfilled'
    ])
    expect(writtenNothing((outcomes[1] as PromiseRejectedResult).reason)).toBe(true)
    expect(await subject.content()).toEqual(['a=1', 'c=1', 'd=1'])
  })

  test('an empty batch is accepted', async () => {
    await subject.store.write([])
    expect(await subject.content()).toEqual([])
  })

  test('close waits for accepted writes', async () => {
    const writes = Promise.all([subject.store.write([put('a', '1')]), subject.store.decide(add('n'))])
    await subject.store.close()
    expect(await writes).toEqual([undefined, 1])
  })
}
