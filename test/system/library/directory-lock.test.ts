// Tests that only one process can write to a directory, and that the error names the process that has it open.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync } from 'node:fs'
import { hostname } from 'node:os'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { type OpenOptions, open, VarveError } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { skipUnless } from '../../support/skip.ts'
import { tracked } from '../../support/varve.ts'

const program = fileURLToPath(new URL('../support/holder.mjs', import.meta.url))

interface Holder {
  readonly pid: number
  end(signal?: 'SIGKILL'): Promise<void>
}

/** Starts another process that opens the database. */
async function hold(path: string, options: OpenOptions = {}, ...more: readonly string[]): Promise<Holder> {
  const args = [program, path, JSON.stringify(options), ...more]
  const child = tracked(spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'inherit'] }))
  const closed = once(child, 'close')
  const [said] = await Promise.race([once(child.stdout, 'data'), closed])
  expect(String(said)).toBe('open\n')
  return {
    pid: child.pid as number,
    end: async (signal) => {
      if (signal === undefined) child.stdin.end()
      else child.kill(signal)
      await closed
    }
  }
}

async function refusalOf(path: string, options: OpenOptions = {}): Promise<string> {
  const error = await open(path, options).then(
    () => undefined,
    (reason: unknown) => reason
  )
  expect(error).toBeInstanceOf(VarveError)
  expect(error).toMatchObject({ code: 'VARVE_LOCKED', file: path })
  return (error as VarveError).message
}

test('the error names the process and host of the writer', async () => {
  const path = scratch()
  const writer = await hold(path)
  const named = `process ${writer.pid} on ${hostname()}.`
  expect(await refusalOf(path)).toContain(named)
  expect(await refusalOf(path, { readOnly: true, lock: true })).toContain(named)
  await writer.end('SIGKILL')
  await (await open(path)).close()
})

const isLinux = process.platform === 'linux'
test.runIf(skipUnless('lock readers', isLinux, 'only Linux tells who reads'))(
  'the error names the processes of all readers',
  async () => {
    const path = scratch()
    const killed = await hold(path)
    await killed.end('SIGKILL')
    // The LOCK file still has the content of the killed writer.
    const first = await hold(path, { readOnly: true, lock: true })
    expect(await refusalOf(path)).toContain(`process ${first.pid} on ${hostname()}, to read it.`)
    // Readers must work without write permission for the directory.
    chmodSync(path, 0o555)
    const second = await hold(path, { readOnly: true, lock: true })
    await using here = await open(path, { readOnly: true, lock: true })
    const message = await refusalOf(path)
    expect(message).toMatch(/by processes \d+, \d+ and \d+ on .*, to read it\./)
    for (const pid of [first.pid, second.pid, process.pid]) expect(message).toContain(String(pid))
    await first.end()
    await second.end()
    await here.close()
    chmodSync(path, 0o755)
    await (await open(path)).close()
  }
)

const renaming = [
  'renamed databases',
  process.platform !== 'win32',
  'Windows refuses to rename open directories'
] as const
test.runIf(skipUnless(...renaming))(
  'after another process has taken over the directory, the first one cannot write',
  async () => {
    const path = scratch()
    const before = await open(path, { memtableBytes: 64 << 10 })
    await before.put('a', 'before', { sync: true })
    const taker = await hold(path, {}, 'takes over')
    const error = await before.put('b', 'after', { sync: true }).then(
      () => undefined,
      (reason: unknown) => reason
    )
    expect(error).toMatchObject({ code: 'VARVE_POISONED', cause: { code: 'VARVE_LOCKED' } })
    expect((error as VarveError).message).toContain(`taken over by process ${taker.pid} on ${hostname()}`)
    await before.close()
    expect(await refusalOf(path)).toContain(`process ${taker.pid} `)
    await taker.end()
    await using db = await open(path)
    expect(await db.get('a')).toBe('before')
  }
)
