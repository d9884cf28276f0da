// Tests import and export with the numbered databases of SELECT.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { scratch } from '../../support/directory.ts'
import { run } from './support/in-process.ts'
import { startServer } from './support/local-server.ts'

const line = (value: string) => `{"key":"a","value":"${value}"}\n`

function fileWith(name: string, text: string) {
  const file = join(scratch(), name)
  writeFileSync(file, text)
  return file
}

async function exported(...flags: string[]) {
  const file = join(scratch(), 'out.jsonl')
  const { code, stderr } = await run(['export', file, ...flags])
  expect(code, stderr).toBe(0)
  return { text: readFileSync(file, 'utf8'), stderr }
}

test.each(['a server', 'a directory'])(
  '--db chooses a database of %s, and only an export as RDB works without it',
  async (kind) => {
    await using server = await startServer()
    const place = kind === 'a server' ? ['--port', String(server.port)] : ['--dir', scratch()]
    await run(['import', fileWith('in.jsonl', line('three')), '--db', '3', ...place])
    expect((await exported('--db', '3', ...place)).text).toBe(line('three'))
    for (const format of ['jsonl', 'csv']) {
      expect(await run(['export', '-', '--format', format, ...place])).toEqual({
        code: 2,
        stdout: '',
        stderr: expect.stringMatching(/have entries: 3\. .*--db/)
      })
    }
    const whole = await run(['export', join(scratch(), 'all.rdb'), ...place])
    expect(whole).toMatchObject({ code: 0, stderr: expect.stringContaining('the database 3') })
  }
)

test('an import follows SELECT in a file of commands', async () => {
  await using server = await startServer()
  const place = ['--port', String(server.port)]
  await run(['import', fileWith('commands', 'SELECT 2\nSET a two\nSELECT 0\nSET a zero\n'), ...place])
  expect((await exported('--db', '2', ...place)).text).toBe(line('two'))
  expect((await exported('--db', '0', ...place)).text).toBe(line('zero'))
})

test('a number that no database has is refused', async () => {
  expect(await run(['export', '-', '--db', '16'])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('0 to 15')
  })
})
