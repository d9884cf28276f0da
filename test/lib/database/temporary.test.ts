// open({ temporary: true }), and the removal of what a crash has left.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync
} from 'node:fs'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, expectTypeOf, onTestFinished, test, vi } from 'vitest'
import { type Database, open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { isRoot, isWindows, skipUnless } from '../../support/skip.ts'
import { failureOf } from '../support/databases.ts'

let parent: string
beforeEach(() => {
  parent = scratch()
  vi.stubEnv('TMPDIR', parent).stubEnv('TEMP', parent)
})
afterEach(() => void vi.unstubAllEnvs())

const sweep = async (): Promise<void> => (await open({ temporary: true })).close()

function abandoned(root: string): string {
  mkdirSync(join(root, 'data'), { recursive: true })
  writeFileSync(join(root, 'LOCK'), '')
  return root
}

test.each([false, true])('each one is new and private, and close removes it (shared: %s)', async (shared) => {
  const first = await open({ temporary: true, valueEncoding: 'json', shared })
  const second = await open<string, number>({ temporary: true, valueEncoding: 'json' })
  expectTypeOf(second).toEqualTypeOf<Database<string, number>>()
  await first.put('lake', { depth: 12 })
  expect([await first.get('lake'), await second.get('lake')]).toEqual([{ depth: 12 }, undefined])
  if (!isWindows) expect(statSync(dirname(first.path)).mode & 0o777).toBe(0o700)
  await first.checkpoint(join(first.path, 'nested'))
  await Promise.all([first.close(), first.close(), second.close()])
  expect(readdirSync(parent)).toEqual([])
})

test('a later open removes that of a killed process, and not that of a running one', async () => {
  const entry = new URL('../../../dist/lib/index.js', import.meta.url).href
  const program = `import('${entry}').then(({ open }) => open({ temporary: true })).then((db) => {
    process.stdin.resume()
    process.stdout.write(db.path)
  })`
  const child = spawn(process.execPath, ['-e', program])
  onTestFinished(() => void child.kill('SIGKILL'))
  const path = String((await once(child.stdout, 'data'))[0])
  await sweep()
  expect(readdirSync(path)).toContain('CURRENT')
  child.kill('SIGKILL')
  await once(child, 'exit')
  await sweep()
  expect(readdirSync(parent)).toEqual([])
})

test('a sweep leaves a database that another process goes on using after the death of its creator', async () => {
  const root = abandoned(join(parent, 'varve-temporary-taken'))
  await using successor = await open(join(root, 'data'), { shared: true })
  await sweep()
  expect(readdirSync(join(root, 'data'))).toContain('CURRENT')
  await successor.close()
  await sweep()
  expect(readdirSync(parent)).toEqual([])
})

test('a sweep removes a link in place of the data, and leaves its target as it is', async () => {
  const [root, elsewhere] = [join(parent, 'varve-temporary-linked'), abandoned(scratch())]
  mkdirSync(root)
  writeFileSync(join(root, 'LOCK'), '')
  symlinkSync(elsewhere, join(root, 'data'), 'junction')
  await sweep()
  expect([readdirSync(parent), statSync(join(elsewhere, 'LOCK')).size]).toEqual([[], 0])
})

test('a sweep follows no link, and leaves a directory that is beginning or has no lock', async () => {
  const named = (name: string): string => join(parent, `varve-temporary-${name}`)
  const elsewhere = abandoned(scratch())
  symlinkSync(elsewhere, named('link'), 'junction')
  abandoned(join(parent, 'other'))
  mkdirSync(join(named('unlocked'), 'data'), { recursive: true })
  for (const name of ['beginning', 'old']) mkdirSync(named(name))
  utimesSync(named('old'), 1, 1)
  await sweep()
  const left = readdirSync(parent).map((name) => name.replace('varve-temporary-', ''))
  expect(left.sort()).toEqual(['beginning', 'link', 'other', 'unlocked'])
  expect(existsSync(join(elsewhere, 'data'))).toBe(true)
})

test.runIf(skipUnless('root', isRoot, 'needs root'))('root leaves the directories of other users', async () => {
  const root = abandoned(join(parent, 'varve-temporary-theirs'))
  chownSync(root, 65_534, 65_534)
  await sweep()
  expect(existsSync(join(root, 'data'))).toBe(true)
})

test('a refused open says what to do, and leaves nothing', async () => {
  const messageOf = async (...given: unknown[]) => (await failureOf(() => open(...(given as [string])))).message
  expect(await messageOf(join(parent, 'a'), { temporary: true })).toMatch(/has no path/)
  expect(await messageOf({ temporary: true }, {})).toMatch(/all options in that object/)
  expect(await messageOf({ temporary: false })).toMatch(/takes the path/)
  expect(await messageOf({ temporary: true, readOnly: true })).toMatch(/is new/)
  expect(await messageOf({ temporary: true, logExpiries: true })).toMatch(/historyBytes/)
  expect(readdirSync(parent)).toEqual([])
  vi.stubEnv('TMPDIR', join(parent, 'missing')).stubEnv('TEMP', join(parent, 'missing'))
  expect(await messageOf({ temporary: true })).toMatch(/cannot be created in .*missing.* TMPDIR names/)
})
