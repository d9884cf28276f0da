// Tests that a configuration that asks for a cluster never starts a single server unnoticed.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { loadConfig } from '../../../server/base/config/load.ts'
import { modeOf } from '../../../server/start/mode.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { run } from './support/in-process.ts'

function outcomeOf(text: string, env: Record<string, string> = {}): string[] {
  const loaded = loadConfig({ file: { name: 'varve.yaml', text }, env })
  if (!loaded.ok) throw new Error(loaded.faults.join())
  const warnings: string[] = []
  const mode = modeOf(loaded, { warn: (sentence: unknown) => void warnings.push(String(sentence)) })
  return [mode, ...warnings]
}

test('peers make a member, also if they name only the node itself', () => {
  expect(outcomeOf('peers: [{ host: 127.0.0.1, port: 9100 }]')).toEqual(['member'])
  expect(outcomeOf('replication: { advertise: "n1:9100" }', { VARVE_PEERS: 'n1:9100' })).toEqual(['member'])
  expect(outcomeOf('peers: []\nreplication: { port: 9100 }')).toEqual(['single'])
})

test.each([
  'node: { role: follower }',
  'replication: { advertise: "n1:9100" }',
  'cluster: { join_token: join-1234 }',
  'cluster: { join_token: join-1234 }\npeers: [{ host: 127.0.0.1, port: 9100 }]'
])('%j is refused, and config check warns of that', async (text) => {
  expect(() => outcomeOf(text)).toThrow('needs peers')
  using directory = temporaryDirectory()
  const file = join(directory.path, 'varve.yaml')
  writeFileSync(file, text)
  const { code, stderr } = await run(['config', 'check', file])
  expect([code, stderr]).toEqual([0, expect.stringMatching(/Without VARVE_PEERS.*needs peers/)])
})

test('other keys of a cluster cause a warning', () => {
  expect(outcomeOf('cluster: { writes: forward }')).toEqual(['single', expect.stringContaining('cluster.writes')])
})
