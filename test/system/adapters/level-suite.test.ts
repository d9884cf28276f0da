// varve/level under the test suite of abstract-level, which runs in a process of its own.
import { expect, test } from 'vitest'
import { campaign } from '../../support/campaign.ts'
import { scratchInMemory } from '../../support/directory.ts'
import { runNode } from '../../support/varve.ts'

async function passedAssertions(...args: string[]): Promise<number> {
  const { code, stdout, stderr } = await runNode([
    'test/system/adapters/support/level-suite.cjs',
    scratchInMemory(),
    ...args
  ])
  expect({ code, stderr, failed: stdout.match(/^not ok.*(\n {2}.*)*/gm) }).toEqual({
    code: 0,
    stderr: '',
    failed: null
  })
  return Number(/^# pass +(\d+)$/m.exec(stdout)?.[1])
}

test('the suite of abstract-level passes with all of its assertions', async () => {
  expect(await passedAssertions()).toBeGreaterThanOrEqual(5168)
})

test('it passes with shared, while another process owns the databases', async () => {
  const { parts, assertions } = campaign('shared Level', {
    short: { parts: 'some', assertions: 500 },
    long: { parts: 'all', assertions: 5168 }
  })
  expect(await passedAssertions(parts)).toBeGreaterThanOrEqual(assertions)
})
