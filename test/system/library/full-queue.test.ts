// A call that starts a read sleeps while the disk's queue is full, so the event loop must leave it to other threads.
import { execFileSync, spawnSync } from 'node:child_process'
import { statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'
import { temporaryDirectory } from '../../support/directory.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'

const support = (name: string): string => fileURLToPath(new URL(`../support/${name}`, import.meta.url))
const tmpfs = 0x01021994
const canPause = process.platform === 'linux' && hasCommand('cc') && statfsSync(tmpdir()).type !== tmpfs

function duringPause(kind: string, variables: NodeJS.ProcessEnv = {}, setUp = ':') {
  using directory = temporaryDirectory()
  const library = `${directory.path}/full-queue.so`
  execFileSync('cc', ['-shared', '-fPIC', '-o', library, support('full-queue.c'), '-ldl'])
  const preloaded = `${process.env['LD_PRELOAD'] ?? ''} ${library}`
  const env = { ...process.env, ...variables, LD_PRELOAD: preloaded, PAUSE_FILE: `${directory.path}/pause` }
  const command = [process.execPath, support('paused-reads.mjs'), `${directory.path}/db`, kind]
  const said = execFileSync('sh', ['-c', `${setUp} && exec "$@"`, 'sh', ...command], { env, timeout: 60_000 })
  const countOf = (line: string): number => String(said).split(`${line}\n`).length - 1
  return { sleeps: countOf('sleeps'), hasHits: countOf('hit') > 0, hasWaited: countOf('waited') > 0 }
}

describe.runIf(skipUnless('full queue', canPause, 'needs Linux, cc, and a temporary directory on a disk'))(
  'beside a full queue, the event loop',
  () => {
    test.each(['gets', 'getMany', 'ranges', 'long scan', 'large values'])('starts no read: %s', (kind) => {
      expect(duringPause(kind)).toMatchObject({ sleeps: 0, hasWaited: true })
    })

    test('starts no read under a limit of the address space', () => {
      expect(duringPause('gets', {}, `ulimit -v ${2 ** 36}`)).toMatchObject({ sleeps: 0, hasWaited: true })
    })

    test.each(['refused', 'all'])('starts at most one read if mincore does not tell: %s', (MINCORE) => {
      const { sleeps, hasWaited } = duringPause('getMany', { MINCORE })
      expect(sleeps).toBeLessThanOrEqual(1)
      expect(hasWaited).toBe(true)
    })

    test('makes no call for which the filter of a systemd unit ends the process', () => {
      using directory = temporaryDirectory()
      const filtered = `${directory.path}/without-mincore`
      execFileSync('cc', ['-o', filtered, support('without-mincore.c')])
      const env = { ...process.env, INVOCATION_ID: '1', PAUSE_FILE: `${directory.path}/pause` }
      const command = [process.execPath, support('paused-reads.mjs'), `${directory.path}/db`, 'long scan']
      const { status, signal } = spawnSync(filtered, command, { env, cwd: directory.path })
      expect({ status, signal }).toEqual({ status: 0, signal: null })
    })

    test.each([{}, { MINCORE: 'refused' }])('reads from the page cache: %o', (variables) => {
      expect(duringPause('cached', variables)).toEqual({ sleeps: 0, hasHits: true, hasWaited: false })
    })
  }
)
