import { renameSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { SharedDatabase } from '../../../lib/adapters/level/shared-database.ts'
import { scratch } from '../../support/directory.ts'

test('after a takeover has failed, the next call opens the directory again', async () => {
  const path = join(scratch(), 'db')
  const owner = await SharedDatabase.open(path, {})
  await owner.run((db) => db.put('a', 'b'))
  const attached = await SharedDatabase.open(path, {})
  const get = () => attached.run((db) => db.get('a'))
  // With a closed database, it takes over only at its next call.
  await attached.database.close()
  await owner.close()
  renameSync(path, `${path}-away`)
  await expect(get()).rejects.toMatchObject({ code: 'VARVE_NOT_FOUND' })
  renameSync(`${path}-away`, path)
  expect(await get()).toBe('b')
  await attached.close()
})
