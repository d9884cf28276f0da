// A password or key that is named but has no value is refused, unless nothing stays open without it.
import { expect, test } from 'vitest'
import { type ConfigSources, loadConfig } from '../../../../server/base/config/load.ts'
import { serve } from '../../../../server/start/index.ts'

function faultsOf(sources: ConfigSources): string {
  const loaded = loadConfig({ readSecret: () => 'secret', ...sources })
  return loaded.ok ? '' : loaded.faults.join('\n')
}

const secrets = ['auth.password', 'storage.encryption_key', 'archive.encryption_key']

test.each(secrets.flatMap((name) => [name, `${name}_file`]))('%s is refused without a value', async (name) => {
  const [section = '', key = ''] = name.split('.')
  const variable = `VARVE_${section}_${key}`.toUpperCase()
  for (const place of ['VARVE_ARCHIVE_URL', 'VARVE_BACKUP_DIR'])
    expect(faultsOf({ env: { [variable]: '', [place]: 'file:///copies' } })).toMatch(`${variable} is empty`)
  for (const value of ['', '""'])
    expect(faultsOf({ file: { name: 'a.yaml', text: `${section}:\n  ${key}: ${value}\n` } })).toMatch(`${name} must be`)
  const config = { backup: { dir: 'file:///copies' }, [section]: { [key]: undefined } }
  await expect(serve({ temporary: true, config })).rejects.toThrow(`config.${name} is undefined`)
})

test('an empty variable counts as unset if another source gives the secret, or if it protects nothing', () => {
  expect(faultsOf({ env: { VARVE_AUTH_PASSWORD: '', VARVE_AUTH_PASSWORD_FILE: '/password' } })).toBe('')
  expect(faultsOf({ env: { VARVE_ARCHIVE_ENCRYPTION_KEY: '', VARVE_ARCHIVE_URL: '', VARVE_AUTH_USER: '' } })).toBe('')
  expect(faultsOf({ env: { VARVE_AUTH_PASSWORD: '' }, secretsOf: 'storage' })).toBe('')
})
