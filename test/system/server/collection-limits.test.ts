// Commands of collections whose arguments or replies are over a limit get a refusal, and change nothing.
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { type Ask, connectTo } from '../../server/support/ask.ts'
import { databaseStore, served } from '../../server/support/served.ts'
import { scratch } from '../../support/directory.ts'

const start = async (): Promise<Ask> => connectTo((await served({ store: await databaseStore() })).address)

test('a member over 512 MiB is refused, and so are the members before it', async () => {
  await using db = await open(scratch())
  const set = db.set('s', { memberEncoding: 'buffer' })
  await expect(set.addMany([Buffer.from('a'), Buffer.alloc(2 ** 29 + 1)])).rejects.toThrow('limited to 512 MiB')
  expect(await set.size()).toBe(0)
})

test('a transaction cannot collect endless random members', async () => {
  const ask = await start()
  await ask('SADD s', 'm'.repeat(2 ** 20))
  for (const line of ['MULTI', 'SADD other a', 'SRANDMEMBER s -9223372036854775807']) await ask(line)
  expect(await ask('EXEC')).toMatch(/^-TOO_LARGE/)
  expect(await ask('EXISTS other')).toBe(':0')
})

test('SORT refuses to hold more than limits.request allows', async () => {
  const ask = await start()
  await ask('CONFIG SET client-query-buffer-limit 32mb')
  await ask('RPUSH l', ...Array.from({ length: 65 }, () => 'm'))
  await ask('SET weight-m', 'w'.repeat(2 ** 20))
  expect(await ask('SORT l BY weight-* ALPHA STORE other')).toMatch(/^-TOO_LARGE/)
  expect(await ask('EXISTS other')).toBe(':0')
  await ask('CONFIG SET client-query-buffer-limit 1gb')
  expect(await ask('SORT l BY weight-* ALPHA STORE other')).toBe(':65')
})
