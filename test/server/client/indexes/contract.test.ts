// Runs the same cases on the library, and through the client on a server. The system tests add a cluster and shards.
import { describe, test } from 'vitest'
import { open } from '../../../../lib/index.ts'
import { scratch } from '../../../support/directory.ts'
import { atEnd, databaseStore, served } from '../../support/served.ts'
import { cases, type Subject, uniqueCases } from './cases.ts'
import { connected } from './connected.ts'

describe.each(Object.entries({ ...cases, ...uniqueCases }))('%s', (_, run) => {
  test('in the library', async () => {
    const db = await open(scratch(), { valueEncoding: 'json', durability: 'os' })
    atEnd(() => db.close())
    await run(db as unknown as Subject)
  })

  test('on a server', async () => {
    await run(await connected({ port: (await served({ store: await databaseStore() })).address.port }))
  })
})
