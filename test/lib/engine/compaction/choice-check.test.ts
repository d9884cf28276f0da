import { expect, test } from 'vitest'
import { checkChoice } from '../../../../lib/engine/compaction/choice-check.ts'
import { emptyVersion, type TableFile } from '../../../../lib/engine/tree/version.ts'

const table = (number: number, first: string, last: string) =>
  ({ number, keyFirst: Buffer.from(first), keyLast: Buffer.from(last), boundIsRangeEnd: false }) as TableFile

const levels = [[table(1, 'a', 'c'), table(2, 'b', 'd'), table(3, 'x', 'z')], [table(4, 'd', 'e')], [], []]

function check(numbers: number[], outputLevel: number, busy: number[] = []): void {
  const inputs = levels.map((all, level) => ({ level, tables: all.filter(({ number }) => numbers.includes(number)) }))
  const tree = { version: { ...emptyVersion, levels }, busy: new Set(busy), aside: new Map() }
  checkChoice({ reason: 'manual', inputs, outputLevel, isMove: false }, tree)
}

test('a table moves down only with the older ones that it overlaps', () => {
  expect(() => check([1], 1)).toThrow('takes along')
  expect(() => check([1, 2], 2)).toThrow('takes along')
  expect(() => check([2, 4], 2)).not.toThrow()
  expect(() => check([3], 3)).not.toThrow()
})

test('no table moves up, or is in two compactions', () => {
  expect(() => check([4], 0)).toThrow('no table up')
  expect(() => check([3], 1, [3])).toThrow('one compaction at a time')
})
