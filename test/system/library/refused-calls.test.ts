// Lets system calls fail as in containers, old kernels or at resource limits. The database must use a slower way and
// lose nothing, whether the calls fail from the start or only later.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'
import { tracked } from '../../support/varve.ts'

const program = fileURLToPath(new URL('../support/synced-puts.mjs', import.meta.url))

const refusing = (calls: string, error: string, when: string): string[] => [
  ...['strace', '-f', '-qq', '--seccomp-bpf', '-o', '/dev/null'],
  ...['-e', `trace=${calls}`, '-e', `inject=${calls}:error=${error}:when=${when}`]
]
const canTrace =
  hasCommand('strace') && spawnSync('strace', [...refusing('fsync', 'EPERM', '1').slice(1), 'true']).status === 0

const all = 'io_setup,io_submit,io_getevents,pwritev2,preadv2'
const fromTheStart = '1+'
const later = '12+'

test.runIf(skipUnless('refused calls', canTrace, 'needs strace, and leave to trace')).each([
  ['io_setup', 'EPERM', fromTheStart],
  // The error when other programs have used up the limit fs.aio-max-nr.
  ['io_setup', 'EAGAIN', fromTheStart],
  ['io_submit', 'EPERM', fromTheStart],
  ['io_submit', 'EACCES', later],
  ['io_submit', 'EAGAIN', later],
  // Fails only temporarily.
  ['io_submit', 'ENOMEM', '12+3'],
  ['io_getevents', 'EPERM', fromTheStart],
  ['io_getevents', 'EPERM', later],
  ['io_submit,pwritev2', 'EPERM', later],
  ['io_setup,pwritev2', 'EINVAL', '1'],
  ['preadv2', 'EACCES', fromTheStart],
  ['fallocate', 'EPERM', fromTheStart],
  [all, 'EPERM', fromTheStart],
  [all, 'ENOSYS', fromTheStart],
  [all, 'EACCES', later]
])('%s: %s, at call %s', async (calls, error, when) => {
  using directory = temporaryDirectory()
  for (const [puts, inFlight] of [
    [80, 1],
    [640, 16]
  ] as const) {
    const path = `${directory.path}/${inFlight}`
    const [command = '', ...args] = refusing(calls, error, when)
    const child = tracked(
      spawn(command, [...args, process.execPath, program, path, String(puts), String(inFlight)], {
        stdio: ['ignore', 'pipe', 'inherit']
      })
    )
    const [said, [code]] = await Promise.all([text(child.stdout), once(child, 'close')])
    expect([code, said.trim().split('\n').length]).toEqual([0, puts])
    await using db = await open(path)
    const numbers = (await db.iterator().all()).map(([, value]) => Number(/^<(\d+)>/.exec(value)?.[1]))
    expect(numbers.sort((a, b) => a - b)).toEqual(Array.from({ length: 50 }, (_, i) => puts - 50 + i))
  }
})
