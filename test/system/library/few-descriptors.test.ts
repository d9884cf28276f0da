// A process whose database has more files than the process may open.
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { temporaryDirectory } from '../../support/directory.ts'
import { skipUnless } from '../../support/skip.ts'

const program = fileURLToPath(new URL('../support/few-descriptors.mjs', import.meta.url))

test.runIf(skipUnless('open and close', existsSync('/proc/self/fd'), 'needs /proc'))(
  'loads, reads, copies and repairs work with 64 descriptors, and writes reject without any',
  () => {
    using directory = temporaryDirectory()
    const limited = ['-c', 'ulimit -n 64; exec "$@"', 'sh', process.execPath, program, directory.path]
    const { status, stdout, stderr } = spawnSync('sh', limited, { encoding: 'utf8', timeout: 120_000 })
    expect([status, stderr]).toEqual([0, ''])
    expect(JSON.parse(stdout)).toEqual({
      hasMoreFiles: true,
      takesHalf: true,
      besideWriter: 'VARVE_IO_ERROR true',
      neededFiles: true,
      takesOption: true,
      hasMoreLogFiles: true,
      iterator: true,
      thread: true,
      withPool: true,
      withoutPool: 'VARVE_IO_ERROR true',
      flush: 'VARVE_IO_ERROR true',
      firstUse: 'VARVE_IO_ERROR true',
      afterShortage: true,
      verified: true,
      repaired: true
    })
  }
)
