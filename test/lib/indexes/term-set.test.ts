import { expect, test } from 'vitest'
import { TermSet } from '../../../lib/indexes/model/term-set.ts'

test.each([0, 1, 31, 32, 33, 34, 200])('%i terms behave as in a Set', (count) => {
  const terms = Array.from({ length: count }, (_, i) => 'x'.repeat(i))
  const [actual, expected] = [new TermSet(), new Set<string>()]
  const change = (method: 'add' | 'delete', term: string): void => {
    for (const set of [actual, expected]) set[method](term)
    expect([actual.size, ...actual]).toEqual([expected.size, ...expected])
    expect(terms.map((one) => actual.has(one))).toEqual(terms.map((one) => expected.has(one)))
  }
  for (const term of [...terms, ...terms]) change('add', term)
  for (const term of ['absent', 'x', '']) change('delete', term)
  change('add', '')
})
