// Tests the log of slow commands: at most one line per second and level, without keys and values.
import { expect, test } from 'vitest'
import { slowCommandLogger } from '../../../server/core/logging/slow-commands.ts'

test('logs at most one line per second, with the number of omitted commands', () => {
  let nowMs = 5_000
  const lines: (object | string)[] = []
  const write = (line: object | string) => void lines.push(line)
  const log = slowCommandLogger({ info: write, warn: write }, () => nowMs)
  const slow = (command: string) =>
    log({
      id: 0,
      atMs: nowMs,
      micros: 12_345,
      command,
      words: [command, 'secret key'],
      address: '10.0.0.1:5',
      clientName: ''
    })
  slow('get')
  slow('set')
  nowMs += 999
  slow('mget')
  nowMs += 1
  slow('keys')
  nowMs += 60_000
  slow('del')
  expect(lines).toEqual([
    { command: 'get', micros: 12_345, client: '10.0.0.1:5' },
    { command: 'keys', micros: 12_345, client: '10.0.0.1:5', others: 2 },
    { command: 'del', micros: 12_345, client: '10.0.0.1:5' }
  ])
})

test('warns only of a command that took a second, even right after a line about a faster one', () => {
  const lines: unknown[] = []
  const writer = (level: string) => (line: object | string) => void lines.push([level, line])
  const log = slowCommandLogger({ info: writer('info'), warn: writer('warn') }, () => 0)
  for (const micros of [999_999, 20_000, 1_000_000, 2_000_000])
    log({ id: 0, atMs: 0, micros, command: 'function|restore', words: [], address: '10.0.0.1:5', clientName: '' })
  expect(lines).toMatchObject([
    ['info', { micros: 999_999 }],
    ['warn', { micros: 1_000_000, others: 1 }]
  ])
})
