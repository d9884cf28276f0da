// The command line of an account without a home directory.
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { expect, test, vi } from 'vitest'
import { historyPath } from '../../../server/cli/shell/history.ts'
import { atEnd } from '../../support/cleanup.ts'
import { run } from './support/in-process.ts'

function unknownAccount(): string {
  throw new Error('A system error occurred: uv_os_homedir returned ENOENT')
}

test.each([
  ['an unknown account', unknownAccount],
  ['an empty HOME', () => '']
])('%s has the default settings and no history, and cannot save a setting', async (_, homedir) => {
  const spy = vi.spyOn(os, 'homedir').mockImplementation(homedir)
  syncBuiltinESMExports()
  atEnd(() => {
    spy.mockRestore()
    syncBuiltinESMExports()
  })
  const env = { XDG_CONFIG_HOME: '', APPDATA: '' }
  const shown = await run(['config', 'show', '--json'], { env })
  expect(JSON.parse(shown.stdout)).toMatchObject({ path: null, kept: [] })
  const saved = await run(['config', 'set', 'port', '9001'], { env })
  expect(saved).toMatchObject({ code: 1, stderr: expect.stringContaining('Set HOME or XDG_CONFIG_HOME.') })
  expect(historyPath({})).toBeUndefined()
})
