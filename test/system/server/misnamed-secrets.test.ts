// A server with a variable that plainly means a key or a password, but has another name, starts only if no more data
// stays open than before.
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { loadConfig } from '../../../server/base/config/load.ts'
import { serve } from '../../../server/start/index.ts'
import { scratch } from '../../support/directory.ts'
import { startServerProcess, varve } from '../../support/varve.ts'

const secret = '3f'.repeat(32)
const flagsFor = (path: string): string[] => ['--port', '0', '--data-dir', path]

/** The server refuses, and `config check` predicts it. */
async function expectRefusal(path: string, env: Record<string, string>, advice: string): Promise<void> {
  const file = join(scratch(), 'varve.yaml')
  writeFileSync(file, `storage: { data_dir: ${JSON.stringify(path)} }\n`)
  for (const args of [
    ['config', 'check', file, '--strict'],
    ['serve', ...flagsFor(path)]
  ]) {
    const { code, stderr } = await varve(args, { env })
    expect([code, stderr]).toEqual([2, expect.stringContaining(`${advice} If you want none, unset it.`)])
    expect(stderr).not.toContain(secret)
  }
}

test.each([
  ['VARVE_ENCRYPTION_KEY', 'VARVE_STORAGE_ENCRYPTION_KEY'],
  ['VARVE_ADMIN_PASSWORD_FILE', 'VARVE_AUTH_PASSWORD_FILE']
])('%s creates no directory', async (misnamed, right) => {
  const path = join(scratch(), 'new')
  await expectRefusal(path, { [misnamed]: secret }, `Name it ${right}.`)
  expect(existsSync(path)).toBe(false)
})

test('a misnamed password is refused until the data has users', async () => {
  const path = scratch()
  const env = { VARVE_REQUIREPASS: secret }
  await (await open(path)).close()
  await expectRefusal(path, env, 'Name it VARVE_AUTH_PASSWORD.')
  await (await serve({ path, config: { auth: { password: 'secret' } } })).close()
  await using server = await startServerProcess(flagsFor(path), env)
  await expect.poll(() => server.output, { timeout: 60_000 }).toMatch(/"warn".*VARVE_REQUIREPASS is no variable/)
})

test('only the variables that plainly mean a lacking secret count', () => {
  const meantBy = (env: Record<string, string>): string[] => {
    const loaded = loadConfig({ env })
    if (!loaded.ok) throw new Error(loaded.faults.join())
    return loaded.misnamed.filter(({ isCertain }) => isCertain).map((each) => each.secret)
  }
  const bucket = { VARVE_ARCHIVE_URL: 'file:///copies' }
  for (const [meant, names] of Object.entries({
    'storage.encryption_key': ['KEY', 'KEY_FILE', 'MASTER_KEY', 'ENCRYPTIONKEY', 'DB_ENCRYPTION_PASSWORD'],
    'archive.encryption_key': ['BUCKET_ENCRYPTION_KEY', 'S3_ENCRYPTION_KEY_FILE'],
    'auth.password': ['PASS', 'ROOT_PASSWORD', 'DEFAULT_PASSWORD', 'AUTH']
  }))
    for (const name of names) expect(meantBy({ ...bucket, [`VARVE_${name}`]: secret }), name).toEqual([meant])
  const ofOthers = ['PASSWORD', 'PASSWORD_FILE', 'SOURCE_PASSWORD', 'NEW_STORAGE_KEY', 'KEY_SECRET_ARN']
  for (const name of [...ofOthers, 'API_KEY', 'S3_KEY', 'GRAFANA_PASSWORD', 'BYPASS', 'ENCRYPTED'])
    expect(meantBy({ ...bucket, [`VARVE_${name}`]: secret }), name).toEqual([])
  expect(meantBy({ VARVE_ENCRYPTION_KEY: '', VARVE_ADMIN_PASSWORD: '' })).toEqual([])
  expect(meantBy({ VARVE_ENCRYPTION_KEY: secret, VARVE_STORAGE_ENCRYPTION_KEY: secret })).toEqual([])
})
