// Tests what a server does and says about the mode of its data directory.
import { chmodSync, statSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { needsModes, skipUnless } from '../../support/skip.ts'
import { served } from './support.ts'

describe.runIf(skipUnless(...needsModes))('a directory of the library', () => {
  test.each([
    ['755', undefined, 'info'],
    ['2775', undefined, 'info'],
    ['755', 'a password', 'warn'],
    ['777', undefined, 'warn'],
    ['2770', 'a password', undefined]
  ])('keeps the mode %s, which with the password %s is logged as %s', async (mode, password, level) => {
    const path = scratch()
    await (await open(path)).close()
    chmodSync(path, Number.parseInt(mode, 8))
    const before = statSync(path).mode
    const levels: string[] = []
    const at = (name: string) => (line: string) => line.includes(`chmod o-rwx ${path}`) && levels.push(name)
    const logger = { info: at('info'), warn: at('warn'), error: at('error') }
    await served({ path, logger, config: password === undefined ? {} : { auth: { password } } })
    expect([levels, statSync(path).mode]).toEqual([level === undefined ? [] : [level], before])
  })
})
