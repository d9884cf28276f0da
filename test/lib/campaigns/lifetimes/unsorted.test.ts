// The cells with random keys, and those with several prefixes. For the method, see sorted.test.ts.
import { test } from 'vitest'
import { cells, hasSortedKeys, sample } from '../../support/lifetimes/cells.ts'
import { useLifetimes } from '../../support/lifetimes/check.ts'

const check = useLifetimes('lifetimes of unsorted keys')

for (const cell of cells.filter((one) => !hasSortedKeys(one)))
  test(cell.name, sample.includes(cell.name) ? {} : { tags: 'long' }, () => check(cell))
