import { join } from 'node:path'
import { expect, test } from 'vitest'
import { diskSpaceAt, freeBytesAt } from '../../../server/base/files/free-bytes.ts'
import { scratch } from '../../support/directory.ts'

test('the free space is unknown where the file system fails or reports no size', async () => {
  const directory = scratch()
  expect(freeBytesAt(directory)).toBeLessThanOrEqual((await diskSpaceAt(directory))?.totalBytes ?? -1)
  // On Linux, /proc has no blocks.
  for (const path of [join(directory, 'missing', 'missing'), ...(process.platform === 'linux' ? ['/proc'] : [])])
    expect([await diskSpaceAt(path), freeBytesAt(path)]).toEqual([undefined, Number.POSITIVE_INFINITY])
})
