import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { readAcknowledgements } from '../../../../server/cluster/member/membership/acknowledgement-file.ts'
import { scratch } from '../../../support/directory.ts'

test('a file that cannot be read does not count as absent', async () => {
  const directory = scratch()
  expect(await readAcknowledgements(directory, 'cluster')).toEqual([])
  mkdirSync(join(directory, 'acknowledged'), { recursive: true })
  await expect(readAcknowledgements(directory, 'cluster')).rejects.toMatchObject({ code: 'EISDIR' })
})
