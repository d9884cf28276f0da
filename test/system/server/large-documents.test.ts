// An index refuses the documents that would exhaust the heap of its server.
import { expect, test } from 'vitest'
import { Wire } from '../../../server/cli/connection/wire.ts'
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
