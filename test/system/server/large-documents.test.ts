// A server with a small heap stores large writes, or refuses them and goes on.
import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { scratch } from '../../support/directory.ts'
import { startServerProcess } from '../../support/varve.ts'

test('the server goes on, and such a document can be deleted', async () => {
  const { port } = await startServerProcess(['--port', '0', '--data-dir', scratch()], {
    NODE_OPTIONS: '--max-old-space-size=128'
  })
  await using wire = await Wire.connect({ host: '127.0.0.1', port })
  const ask = (line: string, ...more: string[]) => wire.call(...line.split(' '), ...more).then(String, String)
  const patiently = { timeout: 60_000 }
  const objects = `{"f":[${'{},'.repeat(4e6)}1]}`
  const numbers = Array.from({ length: 1e6 }, (_, i) => i).join()
  for (const [declaration, write, value] of [
    ['VARVE.INDEX CREATE f', 'SET k', objects],
    ['VARVE.INDEX CREATE f', 'SET k', `{"f":[${numbers}]}`],
    ['VARVE.INDEX CREATE f HASHES JSON VECTOR 2 L2', 'HSET k f', objects],
    ['FT.CREATE f ON JSON SCHEMA $.g TAG', 'SET k', objects],
    ['FT.CREATE f ON JSON SCHEMA $.f NUMERIC', 'SET k', `{"f":[${numbers}]}`],
    ['FT.CREATE f SCHEMA f TAG', 'HSET k f', ','.repeat(2e7)],
    ['FT.CREATE f SCHEMA f TEXT', 'HSET k f', numbers]
  ] as const) {
    await ask(write, value)
    expect(await ask(declaration)).toBe('OK')
    await expect.poll(() => ask('VARVE.INDEX LIST'), patiently).toMatch(/failed.*'k'.*--max-old-space-size/)
    if (declaration.startsWith('FT')) expect(await ask('FT.INFO f')).toContain('failures,1,indexing,0')
    expect(await ask('DEL k')).toBe('1')
    expect(await ask(write, value), declaration).toContain('--max-old-space-size')
    expect([await ask('EXISTS k'), await ask('VARVE.INDEX DROP f')]).toEqual(['0', '1'])
  }
  await ask('VARVE.INDEX CREATE f')
  expect(await ask('SET text', JSON.stringify({ f: 1, text: objects }))).toBe('OK')
  expect(await ask('SET lines', '{}\n'.repeat(4e6))).toBe('OK')
  expect(await ask('VARVE.COUNT WHERE f = 1')).toBe('1')
})

test('an index stays right if only a larger heap can read some of its documents', { tags: 'long' }, async () => {
  const directory = scratch()
  async function withHeap(mib: number, work: (ask: (line: string) => Promise<string>) => Promise<void>) {
    const { port, child } = await startServerProcess(['--port', '0', '--data-dir', directory], {
      NODE_OPTIONS: `--max-old-space-size=${mib}`
    })
    {
      await using wire = await Wire.connect({ host: '127.0.0.1', port })
      await work((line) => wire.call(...line.split(' ')).then(String, String))
    }
    child.kill()
    await once(child, 'exit')
  }
  const large = (id: string) => `{"id":"${id}","f":1,"rest":[${'{},'.repeat(1.5e6)}1]}`
  await withHeap(1024, async (ask) => {
    for (const line of [
      'VARVE.INDEX CREATE f',
      'VARVE.INDEX CREATE id UNIQUE',
      `SET a ${large('a')}`,
      `SET b ${large('b')}`
    ])
      expect(await ask(line)).toBe('OK')
  })
  await withHeap(128, async (ask) => {
    expect(await ask(`SET c ${large('c')}`)).toContain('--max-old-space-size')
    expect(await ask('SET c {"id":"b"}')).toMatch(/unique/i)
    expect(await ask('DEL a')).toBe('1')
    expect(await ask('VARVE.QUERY WHERE f = 1 KEYS')).toMatch(/'b'.*--max-old-space-size/)
    await expect.poll(() => ask('VARVE.COUNT WHERE f = 1'), { timeout: 60_000 }).toBe('1')
  })
  await withHeap(1024, async (ask) => {
    expect(await ask('VARVE.QUERY WHERE f = 1 KEYS')).toBe(',b')
  })
})

async function withSmallHeap() {
  const { port } = await startServerProcess(['--port', '0', '--data-dir', scratch()], {
    NODE_OPTIONS: '--max-old-space-size=64'
  })
  const wire = await Wire.connect({ host: '127.0.0.1', port })
  onTestFinished(() => wire[Symbol.asyncDispose]())
  return (line: string, ...more: string[]) => wire.call(...line.split(' '), ...more).then(String, String)
}

const wordsOf = (count: number, first = 0): string => Array.from({ length: count }, (_, i) => `w${first + i}`).join()

test('the index entries of a transaction need no room in the heap', async () => {
  const ask = await withSmallHeap()
  await ask('FT.CREATE i SCHEMA text TEXT')
  await ask('MULTI')
  await Promise.all(Array.from({ length: 100 }, (_, i) => ask(`HSET k${i} text`, wordsOf(3_500, i))))
  expect(await ask('EXEC')).toBe(new Array(100).fill(1).join())
  expect(await ask('FT.SEARCH i w3590 LIMIT 0 0')).toBe('9')
})

test('nor do those of a document with many fields', { tags: 'long' }, async () => {
  const ask = await withSmallHeap()
  const names = Array.from({ length: 20 }, (_, i) => `f${i}`)
  const write = (key: string) => ask(`HSET ${key}`, ...names.flatMap((name) => [name, wordsOf(20_000)]))
  await write('built')
  await ask(`FT.CREATE i SCHEMA ${names.join(' TAG ')} TAG`)
  await expect.poll(() => ask('VARVE.INDEX LIST'), { timeout: 60_000 }).toContain('ready')
  expect(await write('written')).toBe('20')
  expect(await ask('FT.SEARCH i @f19:{w19999} NOCONTENT')).toBe('2,built,written')
})

test('a script or transaction that fills the heap is refused', { tags: 'long' }, async () => {
  const ask = await withSmallHeap()
  const refusal = /raise --max-old-space-size/
  expect(await ask('EVAL', "for i = 1, 3e6 do redis.call('SET', 'k' .. i, i) end", '0')).toMatch(refusal)
  await ask('MULTI')
  const pairs = wordsOf(1_000).split(',')
  const replies: string[] = []
  for (let i = 0; i < 1_000; i++) replies.push(await ask('MSET', ...pairs))
  expect(replies.find((reply) => reply !== 'QUEUED')).toMatch(refusal)
  expect(await ask('EXEC')).toContain('discarded')
  expect(await ask('DBSIZE')).toBe('0')
})

test('a transaction with too many unique keys is refused', { tags: 'long' }, async () => {
  const ask = await withSmallHeap()
  await ask('VARVE.INDEX CREATE f UNIQUE')
  await ask('MULTI')
  for (let i = 0; i < 200; i++) await ask(`SET k${i}`, JSON.stringify({ f: wordsOf(5_000, 5_000 * i).split(',') }))
  expect(await ask('EXEC')).toMatch(/raise --max-old-space-size/)
  expect([await ask('DBSIZE'), await ask('SET k {"f":"w0"}')]).toEqual(['0', 'OK'])
})
