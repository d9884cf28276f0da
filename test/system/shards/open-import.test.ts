// The copies of shards of which one has an open import from Redis.
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { run } from '../../server/cli/support/in-process.ts'
import { scratch } from '../../support/directory.ts'
import { skipUnless } from '../../support/skip.ts'
import { connect } from '../operations/support/operated.ts'
import { needsEtcd, ShardProcesses } from './support/shards.ts'

test.runIf(skipUnless(...needsEtcd))('backup and restore tell of an import that another shard has open', async () => {
  const backups = scratch()
  const yaml = `backup: { dir: ${JSON.stringify(backups)} }\n`
  await using shards = await ShardProcesses.start({ groups: { a: 1, b: 1 }, optionsOf: () => ({ yaml }) })
  await shards.join()
  await using wire = await connect(await shards.group('b').leader())
  await wire.call('VARVE.IMPORT', 'CLAIM', 'stopped', '')
  const { port } = await shards.group('a').leader()
  const warned = { code: 0, stderr: expect.stringContaining('An import from Redis is open') }
  expect(await run(['backup', '--host', '127.0.0.1', '--port', String(port)])).toMatchObject(warned)
  expect(await run(['restore', backups, join(scratch(), 'restored')])).toMatchObject(warned)
})
