// Paths at which a program would lose its data, or keep it against its will.
import { existsSync, mkdirSync, readdirSync, renameSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { KeyvVarve } from '../../../lib/adapters/keyv.ts'
import { VarveLevel } from '../../../lib/adapters/level/index.ts'
import { open, restore } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'

const memory = /open\(\{ temporary: true \}\).*'\.\/:memory:'/
const inNext = /is inside \.next.*absolute path/

function project(): { root: string; output: string } {
  const root = scratch()
  const output = join(root, '.next', 'standalone')
  mkdirSync(output, { recursive: true })
  return { root, output }
}

test("':memory:' is refused", async () => {
  await using db = await open(scratch())
  await expect(open(':memory:')).rejects.toThrow(memory)
  await expect(open(':memory:', { shared: true })).rejects.toThrow(memory)
  await expect(db.checkpoint(':memory:')).rejects.toThrow(memory)
  expect(() => new KeyvVarve(':memory:')).toThrow(memory)
  for (const multithreading of [false, true])
    await expect(new VarveLevel(':memory:', { multithreading }).open()).rejects.toMatchObject({
      cause: { message: expect.stringMatching(memory) }
    })
  expect(existsSync(':memory:')).toBe(false)
})

test.each([{}, { shared: true }])('open with %j creates no database inside .next', async (options) => {
  const { root, output } = project()
  symlinkSync(output, join(root, 'link'), 'junction')
  for (const path of [output, join(output, 'a', 'data'), join(root, 'link', 'data')])
    await expect(open(path, options)).rejects.toThrow(inNext)
  await expect(new KeyvVarve(join(output, 'cache')).get('a')).rejects.toThrow(inNext)
  expect(readdirSync(output)).toEqual([])
})

test('.next may be a link, and a link may lead out of it', async () => {
  const [{ root, output }, other] = [project(), scratch()]
  symlinkSync(scratch(), join(other, '.next'), 'junction')
  await expect(open(join(other, '.next', 'data'))).rejects.toThrow(inNext)
  symlinkSync(scratch(), join(output, 'data'), 'junction')
  for (const path of [join(output, 'data'), `${output}/../../data`, join(root, '.nextcloud'), join(root, 'a.next')])
    await (await open(path)).close()
})

test('a database may be created in .next/cache, which is meant for caches', async () => {
  const [{ root, output }, other] = [project(), scratch()]
  symlinkSync(scratch(), join(other, '.next'), 'junction')
  for (const base of [root, output, other]) {
    await (await open(join(base, '.next', 'cache', 'data'))).close()
    for (const path of [join(base, '.next', 'caches'), `${base}/.next/cache/../data`])
      await expect(open(path)).rejects.toThrow(inNext)
  }
})

test('a database inside .next opens, and its copies have to go elsewhere', async () => {
  const { root, output } = project()
  const [path, copy, backups] = [join(output, 'data'), join(output, 'copy'), join(root, 'backups')]
  await (await open(join(root, 'data'))).close()
  renameSync(join(root, 'data'), path)
  await using db = await open(path)
  await db.put('a', '1')
  await db.backup(backups)
  await expect(db.checkpoint(copy)).rejects.toThrow(inNext)
  await expect(db.backup(copy)).rejects.toThrow(inNext)
  await expect(db.backup(pathToFileURL(copy).href)).rejects.toThrow(inNext)
  await expect(db.backup(pathToFileURL(copy).href, { encryptionKey: 'ab'.repeat(32) })).rejects.toThrow(inNext)
  await expect(restore(backups, copy)).rejects.toThrow(inNext)
  expect(readdirSync(output)).toEqual(['data'])
})
