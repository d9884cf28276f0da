// Release 0.4.0 beside neighbours in a unique index. finalize.test.ts has its cluster.
import { execFileSync, fork } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Database } from '../../../lib/database/database.ts'
import { open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { built } from '../released/support/builds.ts'
import { commandLineOf, hashesOf } from '../released/support/members.ts'

const { program, library } = await built('0.4.0')
const old = commandLineOf(program)
const importOld = `import { open } from '${library}'`

async function withLongInteger(path: string, options: object = {}) {
  const db = await open<string, unknown>(path, { valueEncoding: 'json', ...options })
  onTestFinished(() => db.close())
  const put = (key: string, i: bigint) => db.put(key, `{"n":${2n ** 60n + i}}`, { valueEncoding: 'utf8' })
  await db.index('n', 'n', { unique: true }).ready
  await put('a', 0n)
  return { db, addNeighbour: () => put('b', 1n) }
}

describe('0.4.0', () => {
  test('refuses a directory, its backup and its archive only once an index has a neighbour', async () => {
    const [directory, backups, url] = [scratch(), scratch(), pathToFileURL(scratch()).href]
    const write = async (hasNeighbour: boolean): Promise<void> => {
      const { db, addNeighbour } = await withLongInteger(directory, { archive: { url } })
      if (hasNeighbour) await addNeighbour()
      await db.flushArchive()
      await db.backup(backups)
      await db.close()
    }
    const uses = () => [
      ['compact', directory],
      ['restore', backups, scratch()],
      ['restore', url, scratch()]
    ]
    await write(false)
    for (const args of uses()) expect(await old(...args)).toMatch(/^0 /)
    await write(true)
    const before = hashesOf({ directory })
    for (const args of uses()) expect(await old(...args)).toMatch(/^[1-9] .*(has format 5|archive has format 3)/s)
    expect(hashesOf({ directory })).toEqual(before)
  })

  test.each([{ readOnly: true }, { shared: true }])('stops reading with %j at the first neighbour', async (options) => {
    const { db, addNeighbour } = await withLongInteger(scratch(), { shared: 'shared' in options })
    const script = join(scratch(), 'old.mjs')
    writeFileSync(
      script,
      `${importOld}
      const db = await open(process.argv[2], { valueEncoding: 'json', ...${JSON.stringify(options)} })
      const count = async () => (await db.refresh(), db.index('n').count())
      process.on('message', async () => process.send(await count().catch((error) => error.code)))
      process.send(await count())`
    )
    const child = fork(script, [db.path], { execArgv: [] })
    onTestFinished(() => void child.kill('SIGKILL'))
    const ended = once(child, 'exit').then(() => ['ended'])
    const answer = async (): Promise<unknown> => (await Promise.race([once(child, 'message'), ended]))[0]
    expect(await answer()).toBe(1)
    await addNeighbour()
    child.send('count')
    expect(await answer()).toBe('VARVE_UNSUPPORTED')
  })

  test('builds the index again if the manifest has missed the format', async () => {
    const { db, addNeighbour } = await withLongInteger(scratch())
    vi.spyOn(Database.componentsOf(db), 'prepareFormat').mockRejectedValue(new Error('The test holds the manifest.'))
    await addNeighbour()
    await db.close()
    const script = `${importOld}
      const db = await open(process.argv[1], { valueEncoding: 'json' })
      await db.index('n').ready.catch(() => undefined)
      console.log(await db.index('n').count())
      await db.close()`
    expect(String(execFileSync(process.execPath, ['--input-type=module', '-e', script, db.path]))).toBe('2\n')
  })
})
