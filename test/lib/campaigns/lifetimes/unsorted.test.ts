// This file has the cells whose keys are random or have several prefixes. sorted.test.ts explains the lifetimes.
import { test } from 'vitest'
import { cells, hasSortedKeys, sample } from '../../support/lifetimes/cells.ts'
import { useLifetimes } from '../../support/lifetimes/check.ts'

const check = useLifetimes('lifetimes of unsorted keys')

for (const cell of cells.filter((one) => !hasSortedKeys(one)))
  test(cell.name, sample.includes(cell.name) ? {} : { tags: 'long' }, () => check(cell))
