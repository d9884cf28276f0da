// Tests the server's log: JSON and text lines, and that a server can end although nothing reads its log.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { logTo, textStream } from '../../../../server/core/logging/log.ts'
import { root, tracked } from '../../../support/varve.ts'

function linesOf(write: (log: ReturnType<typeof logTo>) => void): Record<string, unknown>[] {
  const lines: string[] = []
  write(logTo('info', { write: (line) => lines.push(line) }))
  for (const line of lines) expect(line.endsWith('\n')).toBe(true)
  return lines.map((line) => JSON.parse(line) as Record<string, unknown>)
}

test('a line has level, time, fields and message; lower levels are left out', () => {
  const lines = linesOf((log) => {
    log.debug('not this one')
    log.info('started')
    log.warn({ port: 9000, absent: undefined, big: 2n ** 60n }, 'listening')
  })
  expect(lines).toEqual([
    { level: 'info', time: expect.stringMatching(/^\d{4}-.*Z$/), msg: 'started' },
    { level: 'warn', time: expect.any(String), port: 9000, big: 2 ** 60, msg: 'listening' }
  ])
})

test('a field that contains itself has a mark in that place', () => {
  const ring: Record<string, unknown> = {}
  ring['next'] = ring
  expect(linesOf((log) => log.info({ ring }, 'found'))[0]?.['ring']).toEqual({ next: '[Circular]' })
})

test('an error has its type, message, causes, stack and own properties', () => {
  const error = Object.assign(new TypeError('no', { cause: new Error('why') }), { code: 'E' })
  const [line] = linesOf((log) => log.error({ err: error }, 'failed'))
  expect(line).toMatchObject({ msg: 'failed', err: { type: 'TypeError', message: 'no: why', code: 'E' } })
  expect(line?.['err']).toHaveProperty('stack')
})

test('text lines have the fields after the message and the stack below', () => {
  let printed = ''
  const stream = textStream({
    write: (text: string) => {
      printed += text
      return true
    }
  })
  logTo('info', stream).error({ err: new Error('x'), port: 1 }, 'failed')
  expect(printed).toMatch(/^\S+Z error failed port=1\nError: x\n/)
})

test('a process ends normally although the reader of its log has closed the pipe', async () => {
  const program = `
    import { openLog } from ${JSON.stringify(pathToFileURL(join(root, 'dist/server/core/logging/log.js')))}
    process.stdin.once('end', () => {
      const { log, flush } = openLog({ level: 'info', format: 'json' })
      for (let i = 0; i < 100; i++) log.info('stopping')
      flush()
    }).resume()`
  const child = tracked(spawn(process.execPath, ['--input-type=module', '-e', program]))
  const exited = once(child, 'exit')
  child.stderr.destroy()
  await once(child.stderr, 'close')
  child.stdin.end()
  expect(await exited).toEqual([0, null])
})

test('text lines have no control characters', () => {
  const lines: string[] = []
  logTo('info', textStream({ write: (line: string) => lines.push(line) > 0 })).info({ text: '\u202e\x9b' }, 'said')
  expect(lines).toEqual([expect.stringContaining('said text="\\u202e\\u009b"\n')])
})
