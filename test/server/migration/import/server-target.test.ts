// Short entries of an import share transactions on a server.
import { expect, test } from 'vitest'
import type { FileEntry } from '../../../../server/migration/import/entry.ts'
import { ServerTarget } from '../../../../server/migration/import/targets/server.ts'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import { scratch } from '../../../support/directory.ts'
import { atEnd, databaseStore, served } from '../../support/served.ts'
import { useCheapHashes, usersWith } from '../../support/users.ts'

useCheapHashes()

async function start(rules = '+@all ~*') {
  const { address } = await served({ store: await databaseStore(scratch()), users: await usersWith('ann', rules) })
  const wire = await Wire.connect({ ...address, user: 'ann', password: 'ann' })
  const admin = await Wire.connect({ ...address, password: 'secret' })
  atEnd(() => Promise.all([wire.close(), admin.close()]))
  const target = new ServerTarget(wire)
  const send = async (entries: readonly Omit<FileEntry, 'line'>[]) => {
    for (const [i, entry] of entries.entries()) target.send({ ...entry, line: i + 1 })
    await target.drain()
  }
  const ask = async (line: string) => String(await admin.request(line.split(' ')))
  return { target, send, ask }
}

const string = (key: string, value = 'text') => ({ key, value })
const list = (key: string, values: string[], offset = 0, size = values.length) => ({
  key,
  value: '',
  part: { type: 'list' as const, offset, size, elements: values.map((value) => Buffer.from(value)) }
})

test('short collections and the strings between them share transactions', async () => {
  const { target, send, ask } = await start()
  await send(Array.from({ length: 200 }, (_, i) => (i % 2 === 0 ? list(`k${i}`, ['a']) : string(`k${i}`))))
  expect([target.stored, target.failure, await ask('DBSIZE')]).toEqual([200, undefined, '200'])
  expect(await ask('INFO commandstats')).toContain('cmdstat_exec:calls=4,')
})

test('the last entry of a key is stored, whether it shares a transaction or not', async () => {
  const { target, send, ask } = await start()
  const long = 'x'.repeat(100_000)
  await send([
    ...[list('a', ['old']), string('a', 'new')],
    ...[list('b', ['old']), string('b', long)],
    ...[list('c', ['old']), list('c', ['1'], 0, 2), list('c', ['2'], 1, 2)],
    ...[string('d'), list('d', ['old']), list('d', ['new'])]
  ])
  const lines = ['GET a', 'GET b', 'LRANGE c 0 -1', 'LRANGE d 0 -1']
  expect(await Promise.all(lines.map(ask))).toEqual(['new', long, '1,2', 'new'])
  expect(target.stored).toBe(9)
})

test('an entry is stored without a further one', async () => {
  const { target, ask } = await start()
  target.send({ ...list('a', ['1']), line: 1 })
  await expect.poll(() => ask('LRANGE a 0 -1')).toBe('1')
})

test('a refused transaction names the entry, and those before it are stored in their database', async () => {
  const { target, send, ask } = await start('+@all ~ann:*')
  await send([
    list('ann:1', ['1']),
    string('ann:2'),
    list('bob', ['1']),
    list('ann:4', ['1']),
    { ...string('ann:5'), db: 1 }
  ])
  expect(target.failure).toMatchObject({ item: { line: 3 }, error: { word: 'NOPERM' } })
  expect(await ask('KEYS *')).toBe('ann:1,ann:2')
})

test('a unique index names the entry that it refuses', async () => {
  const { target, send, ask } = await start()
  await ask('VARVE.INDEX CREATE n UNIQUE')
  await send([list('l', ['1']), string('a', '{"n":1}'), string('b', '{"n":1}')])
  expect(target.failure).toMatchObject({ item: { line: 3 }, error: { word: 'DUPLICATE' } })
  expect(await ask('KEYS *')).toBe('a,l')
})

test('an error of one command in a transaction names its entry', async () => {
  const { target, send } = await start()
  const elements = [{ member: Buffer.from('m'), score: Number.NaN }]
  await send([
    list('a', ['1']),
    { key: 'b', value: '', part: { type: 'zset', offset: 0, size: 1, elements } },
    string('c')
  ])
  expect([target.failure?.item.line, target.stored]).toEqual([2, 2])
})
