// The lines that scripts write to the server's log.
import { expect, test, vi } from 'vitest'
import { scriptLogger } from '../../../../server/core/logging/script-messages.ts'

test('scripts write at most 100 lines a second', () => {
  const log = { debug: vi.fn(), info: vi.fn(), warn: vi.fn() }
  let nowMs = 0
  const write = scriptLogger(log, () => nowMs)
  for (; nowMs < 2_000; nowMs++) write({ level: 'warn', user: 'ada', text: 'hello' })
  expect(log.warn).toHaveBeenCalledTimes(200)
  expect(log.warn).toHaveBeenLastCalledWith({ user: 'ada', text: 'hello' }, 'a message from a script')
})
