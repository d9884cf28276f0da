// Tests what the console's state says about the backups of a server.
import { renameSync } from 'node:fs'
import { expect, test } from 'vitest'
import { startServer } from '../../cli/support/local-server.ts'
import { callerOf } from './support/calls.ts'
import { serveConsole } from './support/console.ts'

test('it has no backup while the backups are moved away', async () => {
  await using local = await startServer()
  await using http = await serveConsole(local)
  const { backups } = local.server.view
  const dir = backups?.status.dir ?? ''
  const hasBackup = async () => (await callerOf(http)('state')).backups.newestMs !== undefined
  await backups?.start().ended
  renameSync(dir, `${dir}-moved`)
  await expect.poll(hasBackup).toBe(false)
  renameSync(`${dir}-moved`, dir)
  await expect.poll(hasBackup).toBe(true)
})
