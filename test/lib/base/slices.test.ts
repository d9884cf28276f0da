import { expect, test } from 'vitest'
import { renewingCounter, SliceCounter, sliceUnits } from '../../../lib/base/slices.ts'

test('a slice stays over until it is renewed', () => {
  const counter = new SliceCounter(10)
  counter.spend(9)
  expect(counter.isSliceOver).toBe(false)
  counter.spend(1)
  expect([counter.isSliceOver, counter.isSliceOver]).toEqual([true, true])
  counter.renew()
  expect(counter.isSliceOver).toBe(false)
})

test('endsWith begins the next slice without the excess of the last', () => {
  const counter = new SliceCounter(10)
  expect([9, 50, 9, 1].map((units) => counter.endsWith(units))).toEqual([false, true, false, true])
})

test('a renewing counter reports the end of a slice once', () => {
  const counter = renewingCounter()
  counter.spend(sliceUnits)
  counter.spend(1)
  expect([counter.isSliceOver, counter.isSliceOver]).toEqual([true, false])
})
