// Tests the command `varve import` with a server, and its progress output. test/server/migration/import/ tests how files are
// read.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Progress, progressLine } from '../../../server/tooling/terminal/progress.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { LineClient } from '../../support/line-client.ts'
import { program, type RunningServer, startServerProcess, varve } from '../../support/varve.ts'

const directory = temporaryDirectory()
let server: RunningServer

beforeAll(async () => {
  server = await startServerProcess(['--port', '0', '--data-dir', join(directory.path, 'data')])
})

afterAll(async () => {
  await server[Symbol.asyncDispose]()
  directory[Symbol.dispose]()
})

function fileOf(name: string, content: string): string {
  const path = join(directory.path, name)
  writeFileSync(path, content)
  return path
}

const load = (file: string, ...flags: string[]) => run(['import', file, '--port', String(server.port), ...flags])

async function valuesOf(...keys: string[]): Promise<(string | undefined)[]> {
  await using client = await LineClient.connect({ host: '127.0.0.1', port: server.port })
  return Promise.all(keys.map((key) => client.get(key).then((value) => value?.toString())))
}

describe('the command', () => {
  test('JSON lines', async () => {
    const lines = Array.from({ length: 5_000 }, (_, i) => JSON.stringify({ key: `j${i}`, value: `value ${i}` }))
    const { code, stdout, stderr } = await load(fileOf('a.jsonl', lines.join('\n')))
    expect(stdout).toMatch(/^5000 entries in [\d.]+ s, \d+ a second\n$/)
    expect(stderr).toMatch(/^(import {2}\d+ % {2}\d+ entries {2}\d+\/s.*\n)+$/)
    expect(stderr).toContain('import  100 %')
    expect(code).toBe(0)
    expect(await valuesOf('j0', 'j4999', 'j5000')).toEqual(['value 0', 'value 4999', undefined])
  })

  test('CSV, with a summary as JSON', async () => {
    const { code, stdout } = await load(fileOf('b.csv', 'key,value\nc1,"one, two"\nc2,\n'), '--json')
    expect(JSON.parse(stdout)).toEqual({
      file: 'b.csv',
      entries: 2,
      seconds: expect.any(Number),
      entriesPerSecond: expect.any(Number)
    })
    expect(code).toBe(0)
    expect(await valuesOf('c1', 'c2')).toEqual(['one, two', ''])
  })

  test('stdin', async () => {
    const args = ['import', '-', '--format', 'jsonl', '--port', String(server.port)]
    const { code } = await varve(args, { input: '{"key":"s1","value":"from stdin"}\n' })
    expect(code).toBe(0)
    expect(await valuesOf('s1')).toEqual(['from stdin'])
  })

  test.each([
    ['{"key":"x1","value":"1"}\nnope\n', /^bad\.jsonl:2: not JSON: .*\. 1 entries are stored\.$/m],
    [
      `{"key":"x1","value":"1"}\n{"key":"${'k'.repeat(70_000)}","value":"2"}\n{"key":"x3"}\n`,
      /^bad\.jsonl:2: the server answered: .*\. \d entries are stored\.$/m
    ]
  ])('the error names the invalid line (%#)', async (content, said) => {
    const { code, stdout, stderr } = await load(fileOf('bad.jsonl', content))
    expect([code, stdout]).toEqual([1, ''])
    expect(stderr).toMatch(said)
  })

  test('an unknown format and a missing file are refused', async () => {
    const [kind, stdin, missing] = await Promise.all([
      load(fileOf('a.txt', '')),
      load('-'),
      load(join(directory.path, 'no.jsonl'))
    ])
    expect([kind.code, kind.stderr]).toEqual([
      2,
      `${join(directory.path, 'a.txt')} ends in neither .jsonl nor .csv: say which it is with --format. If it is not UTF-8, name its encoding with --encoding.\n`
    ])
    expect([stdin.code, stdin.stderr]).toEqual([2, 'Say what comes from stdin: --format jsonl or --format csv.\n'])
    expect([missing.code, missing.stderr]).toEqual([2, `There is no such file: ${join(directory.path, 'no.jsonl')}.\n`])
  })

  test('Redis commands', async () => {
    const { code, stdout } = await load(fileOf('a.redis', 'SET r1 "a b"\nSET r2 c\nDEL r2\n'))
    expect([code, stdout]).toEqual([0, expect.stringMatching(/^3 commands in /)])
    expect(await valuesOf('r1', 'r2')).toEqual(['a b', undefined])
    const refused = await load(fileOf('b.redis', 'SET r3 1\nSET r4 1 EX soon\n'))
    expect([refused.code, refused.stderr]).toEqual([1, expect.stringMatching(/^b\.redis:2: the server answered: /m)])
  })

  test('a dry run writes nothing, and reports for programs', async () => {
    const file = fileOf('people.csv', 'id;name\n1;Ada\n\n')
    const { code, stdout, stderr } = await load(file, '--key', 'id', '--prefix', 'dry:', '--dry-run', '--json')
    expect([code, stderr]).toEqual([0, ''])
    expect(JSON.parse(stdout)).toEqual({
      file: 'people.csv',
      entries: 1,
      first: [{ key: 'dry:1', value: 'Ada' }],
      assumed: ['The cells are separated by semicolons.', 'The values are those of the column "name".'],
      skipped: [{ what: 'blank rows', count: 1, line: 3 }]
    })
    expect(await valuesOf('dry:1')).toEqual([undefined])
  })

  test('files with other endings are recognised, or refused with the way to convert them', async () => {
    const unicodeText = join(directory.path, 'excel.txt')
    writeFileSync(unicodeText, Buffer.from('\ufeffkey\tvalue\r\nu1\tZoë\r\n', 'utf16le'))
    expect((await load(unicodeText)).stderr).toMatch(/excel\.txt:1: this line is not UTF-8\. .*--encoding/)
    expect((await load(unicodeText, '--encoding', 'utf-16le')).code).toBe(0)
    expect((await load(fileOf('commands.txt', 'SET u2 1\n'))).code).toBe(0)
    expect((await load(fileOf('lines.txt', '{"key":"u3","value":1}\n'))).code).toBe(0)
    expect(await valuesOf('u1', 'u2', 'u3')).toEqual(['Zoë', '1', '1'])
    const workbook = await load(fileOf('book.xlsx', 'PK\x03\x04'))
    expect([workbook.code, workbook.stderr]).toEqual([2, expect.stringContaining('Save the sheet as CSV')])
    const compressed = join(directory.path, 'a.jsonl.gz')
    writeFileSync(compressed, gzipSync('{}'))
    expect((await load(compressed)).stderr).toContain(`zcat ${compressed} | varve import -`)
  })

  test('a file may be shorter than the signature of an archive', async () => {
    expect(await load(fileOf('none.json', '[]\n'))).toMatchObject({ code: 0 })
    expect((await load(fileOf('none.csv', '\ufeff'))).stderr).toContain('the header "key,value" is missing')
  })

  test('the loss of the server ends the import', async () => {
    const own = await startServerProcess(['--port', '0', '--data-dir', join(directory.path, 'gone')])
    const args = [program, 'import', '-', '--format', 'jsonl', '--port', String(own.port)]
    const child = spawn(process.execPath, args, { stdio: ['pipe', 'ignore', 'pipe'] })
    let said = ''
    child.stderr.on('data', (chunk: Buffer) => {
      said += chunk
    })
    child.stdin.write('{"key":"a","value":"1"}\n')
    const client = await LineClient.connect({ host: '127.0.0.1', port: own.port })
    await expect.poll(() => client.get('a')).toBeDefined()
    await own.end('SIGKILL')
    await expect(client.ping()).rejects.toThrow()
    child.stdin.end('{"key":"b","value":"2"}\n')
    expect((await once(child, 'close'))[0]).toBe(3)
    expect(said).toMatch(new RegExp(`^Lost the server at 127\\.0\\.0\\.1:${own.port}: .*\\.\n$`))
  })
})

describe('progress', () => {
  test('shows a bar, the rate and the remaining time', () => {
    expect(progressLine('import', { done: 50, total: 200, count: 1_000 }, 2_000, true)).toBe(
      'import  [########----------------------]  25 %  1000 entries  500/s  ETA 6 s'
    )
    expect(progressLine('import', { done: 200, total: 200, count: 9 }, 3_000, false)).toBe(
      'import  100 %  9 entries  3/s'
    )
    expect(progressLine('import', { done: 7, total: undefined, count: 9 }, 3_000, true)).toBe('import  9 entries  3/s')
    expect(progressLine('verify', { done: 0, total: 0 }, 0, true)).toBe('verify')
    expect(progressLine('backup', { done: 5e6, total: 2e7, isBytes: true }, 2_000, false)).toBe(
      'backup  25 %  2.5 MB/s  ETA 6 s'
    )
  })

  const streamOf = (isTTY: boolean) => {
    const written: string[] = []
    const stream = { isTTY, write: (text: string) => written.push(text) }
    return { written, stream: stream as unknown as NodeJS.WriteStream }
  }

  test('without a terminal prints a line for every 10 %', () => {
    const { written, stream } = streamOf(false)
    const progress = new Progress('verify', stream)
    for (let done = 0; done <= 1_000; done++) progress.update({ done, total: 1_000 })
    progress.end()
    expect(written).toHaveLength(10)
    expect(written.every((line) => /^verify {2}\d+0 %( {2}ETA \d+ s)?\n$/.test(line))).toBe(true)
  })

  test('on a terminal redraws one line', () => {
    const { written, stream } = streamOf(true)
    const progress = new Progress('verify', stream)
    for (let done = 0; done <= 1_000; done++) progress.update({ done, total: 1_000 })
    progress.end()
    progress.end()
    expect(written.slice(-2)).toEqual([`\rverify  [${'#'.repeat(30)}]  100 %\x1b[K`, '\n'])
  })
})
