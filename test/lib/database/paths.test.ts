// Paths of databases: non-ASCII names and more than 260 characters. On Windows also both separators, names that differ
// only in case, and reserved device names.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { needsWindows, skipUnless } from '../../support/skip.ts'
import { failureOf } from '../support/databases.ts'

const root = scratch()

/** Writes a database at the path, opens it again and reads it. */
async function checkPath(path: string): Promise<void> {
  {
    await using db = await open(path, { memtableBytes: 16 << 10 })
    await db.put('key', path)
    await db.flush()
  }
  await using db = await open(path, { createIfMissing: false })
  expect(await db.get('key')).toBe(path)
}

test.each(['ascii', 'with space', 'Überschär', '湖底の年縞', 'Ժայռ', '🪨 emoji', "it's 100% {odd} & ^more"])(
  'a directory called %s',
  async (name) => {
    await checkPath(join(root, name))
    expect(readdirSync(root)).toContain(name)
  }
)

test('a path of more than 260 characters', async () => {
  const path = join(root, ...Array.from({ length: 8 }, (_, i) => `${i}`.repeat(50)))
  expect(path.length).toBeGreaterThan(400)
  await checkPath(path)
})

test('the error for a locked database names its path and process', async () => {
  const path = join(root, 'öpen')
  await using _ = await open(path)
  const error = await failureOf(() => open(path))
  expect(error).toMatchObject({ code: 'VARVE_LOCKED' })
  expect(error.message).toContain(path)
  expect(error.message).toContain(String(process.pid))
})

describe.runIf(skipUnless(...needsWindows))('on Windows', () => {
  test('both separators, also mixed', async () => {
    await checkPath(join(root, 'one', 'two').replaceAll('\\', '/'))
    await using db = await open(`${join(root, 'one')}/two`)
    expect(await db.get('key')).toContain('one/two')
  })

  test('a path with the prefix \\\\?\\', () => checkPath(`\\\\?\\${join(root, 'plain')}`))

  test('names that differ only in case are the same database', async () => {
    await using _ = await open(join(root, 'Case'))
    expect(await failureOf(() => open(join(root, 'CASE')))).toMatchObject({ code: 'VARVE_LOCKED' })
  })

  test.each(['CON', 'nul'])('the device name %s is refused', async (name) => {
    const error = await failureOf(() => open(name))
    expect(error.message).toMatch(/reserve/)
  })
})
