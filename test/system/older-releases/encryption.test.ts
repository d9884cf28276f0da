// Release 0.4.0 beside encrypted files.
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { open, rewrite } from '../../../lib/index.ts'
import { imageOf, keyA } from '../../lib/support/encryption.ts'
import { scratch } from '../../support/directory.ts'
import { runNode } from '../../support/varve.ts'
import { built } from '../released/support/builds.ts'

const { library } = await built('0.4.0')

/** The result or the error code of each call of 0.4.0. */
async function inRelease(path: string, ...calls: string[]): Promise<unknown> {
  const script = `import { open, repair, restore } from '${library}'
    const [path, results] = [process.argv[1], []]
    for (const call of [${calls.map((call) => `() => ${call}`)}]) results.push(await call().catch((error) => error.code))
    console.log(JSON.stringify(results))`
  return JSON.parse((await runNode(['--input-type=module', '-e', script, path])).stdout)
}

test('0.4.0 refuses an encrypted directory, its backup and its archive, and opens a decrypted one', async () => {
  const [path, backups, url] = [scratch(), scratch(), pathToFileURL(scratch()).href]
  const db = await open(path, { encryptionKey: keyA, archive: { url, closeTimeoutMs: 600_000 } })
  await db.put('a', '1')
  await db.backup(backups)
  await db.put('b', '2')
  await db.close()
  const checkRefuses = async (...calls: string[]): Promise<void> => {
    const before = imageOf(path)
    expect(await inRelease(path, ...calls)).toEqual(calls.map(() => 'VARVE_UNSUPPORTED'))
    expect(imageOf(path)).toEqual({ ...before, LOCK: expect.any(String) })
  }
  await checkRefuses(
    ...['{}', '{ readOnly: true }', '{ shared: true }'].map((options) => `open(path, ${options})`),
    'repair(path)',
    ...[backups, url].map((dest) => `restore(${JSON.stringify(dest)}, ${JSON.stringify(scratch())})`)
  )

  await rewrite(path, { encryptionKey: keyA, newEncryptionKey: null })
  expect(await inRelease(path, 'open(path).then((db) => db.keys().all().finally(() => db.close()))')).toEqual([
    ['a', 'b']
  ])

  await rewrite(path, { newEncryptionKey: keyA })
  rmSync(join(path, readdirSync(path).findLast((name) => name.startsWith('MANIFEST')) as string))
  await checkRefuses('repair(path)')
})
