// Many databases in one process: their descriptors, threads and memory, and their files after these were closed.
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { campaign } from '../../support/campaign.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { skipUnless } from '../../support/skip.ts'

const count = campaign('many databases', { short: 100, long: 1000, instrumented: 100 })
const program = fileURLToPath(new URL('../support/many-databases.mjs', import.meta.url))

test.runIf(skipUnless('open and close', existsSync('/proc/self/task'), 'needs /proc'))(
  `${count} databases share threads, and take at most 3 descriptors each`,
  () => {
    using directory = temporaryDirectory()
    const limited = ['-c', `ulimit -n ${3 * count + 50}; exec "$@"`, 'sh', process.execPath]
    const { status, stdout, stderr } = spawnSync('sh', [...limited, program, directory.path, String(count)], {
      encoding: 'utf8'
    })
    expect([status, stderr]).toEqual([0, ''])
    const found = JSON.parse(stdout)
    expect(found.descriptors).toBeLessThanOrEqual(3 * count)
    expect(found.threads).toBeLessThanOrEqual(16)
    expect(found).toMatchObject({ complete: count, replacedLog: 'VARVE_POISONED', afterShortage: 'written' })
    expect(found).toMatchObject({ firstInShortage: 'written', inShortage: 'VARVE_IO_ERROR' })
  }
)
