// Runs `varve import --follow --json` as a process.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'vitest'
import type { Wire } from '../../../../server/tooling/connection/wire.ts'
import { run } from '../../../server/cli/support/in-process.ts'
import { scratch } from '../../../support/directory.ts'
import { program, tracked } from '../../../support/varve.ts'

interface OnPort {
  readonly port: number
}

export interface FollowEvent {
  readonly event: string
  readonly message?: string
}

/** A text as the target is a directory. */
export const importArgs = (source: OnPort, target: OnPort | string): string[] => [
  'import',
  `redis://127.0.0.1:${source.port}`,
  ...(typeof target === 'string' ? ['--dir', target] : ['--host', '127.0.0.1', '--port', String(target.port)])
]

export const follow = (args: readonly string[], ...flags: string[]) => startImport([...args, '--follow', ...flags])

export function startImport(args: readonly string[], cli = program) {
  const env = { ...process.env, TMPDIR: scratch() }
  const child = tracked(spawn(process.execPath, [cli, ...args, '--json'], { env }))
  const events: FollowEvent[] = []
  let [stderr, hasEnded] = ['', false]
  child.stderr.on('data', (chunk) => (stderr += chunk))
  createInterface(child.stdout).on('line', (line) => {
    console.log(line)
    events.push(JSON.parse(line))
  })
  const ended = once(child, 'close').then(([code]) => {
    hasEnded = true
    return { code, stderr }
  })
  const all = (name: string): FollowEvent[] => events.filter(({ event }) => event === name)
  const until = async (isMet: () => boolean | Promise<boolean>): Promise<void> => {
    for (; !(await isMet()); await sleep(10)) if (hasEnded) throw new Error(`The import has ended: ${stderr}`)
  }
  const kill = async (): Promise<void> => {
    child.kill('SIGKILL')
    await ended
  }
  return {
    child,
    ended,
    all,
    kill,
    event: (name: string, count = 1) => until(() => all(name).length >= count).then(() => all(name)[count - 1]),
    /** Resolves when the import has acknowledged all that the source has written. */
    async caughtUp(source: Wire): Promise<void> {
      const read = async (pattern: RegExp) =>
        Number(pattern.exec(String(await source.call('INFO', 'replication')))?.[1])
      const offset = await read(/master_repl_offset:(\d+)/)
      await until(async () => (await read(/port=0,state=online,offset=(\d+)/)) >= offset)
    },
    [Symbol.asyncDispose]: kill
  }
}

export async function finish(args: readonly string[]): Promise<void> {
  const { code, stdout, stderr } = await run([...args, '--finish', '--compare', 'full'])
  expect([code, stdout], stderr).toEqual([0, expect.stringMatching(/no differences.*The import has ended/s)])
}

/** Sends writes that must not be applied twice, until the returned function is called. */
export function keepWriting(wire: Wire): () => Promise<void> {
  let isStopped = false
  const writing = (async () => {
    for (let i = 0; !isStopped; i++) {
      const writes = [
        ['INCR', 'a'],
        ['INCR', 'b'],
        ['LPUSH', `list${i % 20}`, i],
        ['MSET', 'c', i, 'd', i],
        ['EXPIRE', 'a', 9_000]
      ]
      await Promise.all([['MULTI'], ...writes, ['EXEC']].map((words) => wire.request(words)))
      await sleep(2)
    }
  })()
  // After a failed test the source stops first.
  writing.catch(() => {})
  return () => {
    isStopped = true
    return writing
  }
}
