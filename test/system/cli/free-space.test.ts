import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { scratch } from '../../support/directory.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'
import { root, varve } from '../../support/varve.ts'

const canPreload = process.platform === 'linux' && hasCommand('cc')

test.runIf(skipUnless('block size', canPreload, 'needs Linux and cc'))('free space is counted in blocks', async () => {
  const library = join(scratch(), 'wide-transfers.so')
  execFileSync('cc', ['-shared', '-fPIC', '-o', library, join(root, 'test/system/support/wide-transfers.c'), '-ldl'])
  const env = { LD_PRELOAD: `${process.env['LD_PRELOAD'] ?? ''} ${library}` }
  const { stdout } = await varve(['doctor', scratch()], { env })
  expect(stdout).toContain('1000.0 KiB free of 3.9 MiB')
})
