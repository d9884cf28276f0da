// A server and the command line refuse a vector that does not fit, and a put that a unique index cannot check.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { open } from '../../../../lib/index.ts'
import { scratch } from '../../../support/directory.ts'
import { run } from '../../cli/support/in-process.ts'
import { startCluster } from '../../cluster/support/steered-cluster.ts'
import { type Call, callOf, type Words } from '../../support/decoding-client.ts'
import { declaring, pipeline, withProbes } from '../../support/index-probes.ts'
import { databaseStore, served } from '../../support/served.ts'

const replies = async (call: Call, lines: readonly string[]): Promise<string[]> =>
  (
    await pipeline(
      call,
      lines.map((line): Words => line.split(' '))
    )
  ).map((reply) => JSON.stringify(reply))

const containing = (...texts: string[]): unknown[] => texts.map((text) => expect.stringContaining(text))

async function withFunction(space?: string): Promise<string> {
  await using db = await open(scratch())
  const indexed = space === undefined ? db : db.space(space)
  indexed.index('f', (value) => value, { unique: true })
  await indexed.put('a', '1')
  return db.path
}

const servers: Record<string, (hasFunction: boolean) => Promise<Call>> = {
  async 'a server'(hasFunction) {
    const store = await databaseStore(hasFunction ? await withFunction() : undefined)
    return callOf((await served({ store, ...withProbes })).address.port)
  },
  async 'a cluster'(hasFunction) {
    const { group } = await startCluster(() => withProbes)
    const { records } = group.members.store(1)
    const call = await callOf(group.port(1))
    if (!hasFunction) return call
    await call('SET', 'a', 1)
    await records.put('index:9', { space: '', spaceId: 1, name: 'f', fingerprint: '', unique: true })
    // Without the mark 'complete' it is outdated, as after a delete by a program that has not declared it.
    await records.put('index-swept:9', true)
    await records.put('indexes', { formatVersion: 1 })
    return call
  }
}

test.each(Object.entries(servers))('%s refuses only the request with a misfit', async (_, start) => {
  const call = await start(false)
  await call('SET', 'old', '{"v":[1]}')
  await call(...declaring('v', { fields: 'v', hashes: true, vector: { dimensions: 2, metric: 'l2' } }))
  const lines = [
    'SET a {"v":[1,2]}',
    'MSET b 1 c {"v":[1]}',
    'HSET d v abc',
    'HSET e v abcdefgh',
    'EXPIRE old 1000',
    'DBSIZE'
  ]
  expect(await replies(call, lines)).toEqual(containing('OK', 'has 1 dimension', 'has 3 bytes', '1', '1', '3'))
  expect(await replies(call, ['VARVE.INDEX LIST', 'DEL old'])).toEqual(containing("such as 'old'", '1'))
  expect(JSON.stringify(await call('VARVE.INDEX', 'LIST'))).not.toContain('such as')
})

test.each(Object.entries(servers))('%s stores no string past a unique index by function', async (_, start) => {
  const call = await start(true)
  expect(await replies(call, ['EXPIRE a 1000', 'PERSIST a'])).toEqual(['1', '1'])
  const lines = ['SET b 1', 'DEL a', 'SET b 1', 'RPUSH list 1', 'SELECT 1', 'SET b 1', 'SELECT 0', 'EXISTS a b']
  const refusal = 'varve index drop f'
  expect(await replies(call, lines)).toEqual(containing(refusal, '1', refusal, '1', 'OK', 'OK', 'OK', '0'))
  expect(await replies(call, ['VARVE.INDEX DROP f', 'SET b 1'])).toEqual(containing('1', 'OK'))
})

test('the command that a refusal names removes the index of a space', async () => {
  const place = ['--dir', await withFunction('people'), '--space', 'people']
  const file = join(scratch(), 'entries.jsonl')
  writeFileSync(file, '{"key":"b","value":"1"}\n')
  const imported = async (): Promise<string> => (await run(['import', file, ...place])).stderr
  expect(await imported()).toContain('varve index drop f --dir <dir> --space people')
  expect((await run(['index', 'drop', 'f', ...place])).stdout).toBe('f is removed\n')
  expect(await imported()).not.toContain('index')
  await using db = await open(place[1] as string)
  expect(await db.space('people').get('b')).toBe('1')
})
