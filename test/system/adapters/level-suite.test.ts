// varve/level under the test suite of abstract-level, which runs in a process of its own.
import { expect, test } from 'vitest'
import { scratch } from '../../support/directory.ts'
import { runNode } from '../../support/varve.ts'

test('the suite of abstract-level passes with all of its assertions', async () => {
  const { code, stdout, stderr } = await runNode(['test/system/adapters/support/level-suite.cjs', scratch()])
  expect({ code, stderr, failed: stdout.match(/^not ok.*(\n {2}.*)*/gm) }).toEqual({
    code: 0,
    stderr: '',
    failed: null
  })
  expect(Number(/^# pass +(\d+)$/m.exec(stdout)?.[1])).toBeGreaterThanOrEqual(5168)
})
