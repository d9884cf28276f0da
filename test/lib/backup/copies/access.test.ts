// A copy is no more readable than its source, also under a wide umask.
import { chmodSync, chownSync, mkdirSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { beforeEach, describe, expect, test } from 'vitest'
import { open, restore } from '../../../../lib/index.ts'
import { scratch } from '../../../support/directory.ts'
import { modeOf } from '../../../support/modes.ts'
import { isRoot, needsModes, skipUnless } from '../../../support/skip.ts'

let root: string
const at = (name: string): string => join(root, name)

function folder(name: string, mode: number): string {
  mkdirSync(at(name))
  chmodSync(at(name), mode)
  return at(name)
}

/** The files with data below a path that these accounts can read. */
function readable(path: string, accounts = 0o077): string[] {
  if (!statSync(path).isDirectory()) return modeOf(path) & accounts & 0o444 && !/LOCK$|probe$/.test(path) ? [path] : []
  return modeOf(path) & accounts & 0o111
    ? readdirSync(path).flatMap((name) => readable(join(path, name), accounts))
    : []
}

const copies = ['backups', 'sealed', 'archive', 'checkpoint', 'from-backups', 'from-archive']

async function copyAll(path: string): Promise<void> {
  const url = pathToFileURL(at('archive')).href
  const db = await open(path, { archive: { url } })
  await db.put('secret', 'sesame')
  await db.backup(at('backups'))
  await db.backup(at('sealed'), { encryptionKey: 'ab'.repeat(32) })
  await db.checkpoint(at('checkpoint'))
  await db.backupToArchive()
  await db.close()
  await restore(at('backups'), at('from-backups'))
  await restore(url, at('from-archive'))
}

describe.runIf(skipUnless(...needsModes))('under the umask 0', () => {
  beforeEach(() => {
    root = scratch()
    const umask = process.umask(0)
    return () => void process.umask(umask)
  })

  const expectPrivate = (accounts?: number) =>
    expect(copies.flatMap((name) => readable(at(name), accounts))).toEqual([])
  const expectReadable = (accounts: number) =>
    expect(copies.filter((name) => readable(at(name), accounts).length > 0)).toEqual(copies)

  test('the copies of a private directory are private', async () => {
    await copyAll(folder('data', 0o700))
    expectPrivate()
  })

  test('so are those in folders that exist', async () => {
    for (const name of copies) folder(name, 0o777)
    await copyAll(folder('data', 0o700))
    expectPrivate()
  })

  test('so are those of a directory in a private one', async () => {
    await copyAll(join(folder('home', 0o700), 'data'))
    expectPrivate()
  })

  test('so are those of private files', async () => {
    await (await open(at('data'))).close()
    for (const name of readdirSync(at('data'))) chmodSync(join(at('data'), name), 0o600)
    await copyAll(at('data'))
    expectPrivate()
  })

  test('the group that can read the source can read its copies', async () => {
    await copyAll(folder('data', 0o750))
    expectPrivate(0o007)
    expectReadable(0o070)
  })

  test('the copies of a public directory are public', async () => {
    await copyAll(at('data'))
    expectReadable(0o007)
  })

  test.each(['750', '2775'])('a folder with the mode %s keeps the access of its group', async (mode) => {
    for (const name of copies) folder(name, Number.parseInt(mode, 8))
    await copyAll(folder('data', 0o700))
    expectPrivate(0o007)
    expectReadable(0o070)
  })

  test.runIf(skipUnless('root', isRoot, 'needs root'))(
    'the owner of a folder can read the backups that root makes there',
    async () => {
      chownSync(folder('backups', 0o755), 4321, 4321)
      await copyAll(folder('data', 0o700))
      expectPrivate(0o007)
      expect(statSync(at('backups/tables')).uid).toBe(4321)
    }
  )
})
