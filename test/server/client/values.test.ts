// Tests that what is stored comes back through the client, and that feeds tell when a collection replaces a value.
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { Client } from '../../../server/client/index.ts'
import { scratch } from '../../support/directory.ts'
import { atEnd, databaseStore, served } from '../support/served.ts'

const bad = Buffer.of(0x22, 0xff, 0x22)
const code = 'ENCODING_MISMATCH'

async function connected(): Promise<Client> {
  const { address } = await served({ store: await databaseStore(scratch(), { historyBytes: 2 ** 26 }) })
  const client = await Client.connect(address)
  atEnd(() => client.close())
  return client
}

async function changesOf(key: string, feed: AsyncIterable<{ type: string; key?: string }>): Promise<string> {
  const types: string[] = []
  for await (const change of feed) if (change.key === key) types.push(change.type)
  return types.join(' ')
}

test('the client refuses what JSON would lose, and bytes that are not UTF-8', async () => {
  const client = await connected()
  const asJson = { valueEncoding: 'json' } as const
  const refusal = {
    code: 'INVALID_ARGUMENT',
    message: expect.stringContaining('The field roles of the value is a Set')
  }
  await expect(client.put('k', { roles: new Set() }, asJson)).rejects.toMatchObject(refusal)
  await client.put('k', Float32Array.of(1), asJson)
  expect(await client.get('k')).toBe('[1]')
  await client.put('k', '\ufffd')
  expect(await client.get('k')).toBe('\ufffd')
  await client.put('k', bad, { valueEncoding: 'buffer' })
  const reads = [
    () => client.get('k'),
    () => client.get('k', asJson),
    () => client.getMany(['other', 'k']),
    () => client.getEntry('k'),
    () => client.values().toArray(),
    () => client.update('k', (value) => value)
  ]
  for (const read of reads)
    await expect(read()).rejects.toMatchObject({ code, message: expect.stringContaining("is 'k'") })
  await client.put(bad, '', { keyEncoding: 'buffer' })
  await expect(client.keys().toArray()).rejects.toMatchObject({ code })
  await client.call(['RPUSH', 'list', 'a', bad, 'b'])
  await expect(client.list('list').shiftMany(3)).rejects.toMatchObject({ code, decoded: ['a', 'b'], undecoded: [bad] })
})

test.each([
  [['RENAME', 'set', 'k']],
  [['COPY', 'set', 'k', 'REPLACE']],
  [['SUNIONSTORE', 'k', 'set']],
  [['SORT', 'set', 'STORE', 'k']],
  [['SETBIT', 'k', 2 ** 24, 1]],
  [['BITOP', 'OR', 'k', 'bits']]
])('a feed has a delete before the collection with which %j replaces a value', async (command) => {
  const client = await connected()
  await client.put('k', 'value')
  await client.set('set').add('1')
  await client.call(['SETBIT', 'bits', 2 ** 24, 1])
  await client.call(command)
  await client.call(['PEXPIRE', 'k', 1e9])
  expect(await changesOf('k', client.changes({ since: 'start', follow: false }))).toBe('put del collection collection')
})

test('a feed of the library has that delete after a transaction and a load', async () => {
  await using db = await open(scratch(), { historyBytes: 2 ** 26 })
  await Promise.all([db.put('a', ''), db.put('b', '')])
  await db.transaction(async (tx) => {
    await tx.del('a')
    await tx.list('a').push('1')
    await tx.list('a').push('2')
  })
  for (const key of ['b', 'c']) await db.space('source').hash(key).set('field', '')
  await db.load(db.space('source'))
  const changes = ['a', 'b', 'c'].map((key) => changesOf(key, db.changes({ since: 'start', follow: false })))
  expect(await Promise.all(changes)).toEqual(['put del collection', 'put del collection', 'collection'])
})
