// Streams on the command line: export and import keep all that a stream has.
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { run } from './support/in-process.ts'
import { type LocalServer, startServer } from './support/local-server.ts'

let server: LocalServer
let wire: Wire
const varve = (line: string, input?: string) =>
  run([...line.split(' '), '--port', String(server.port)], input === undefined ? {} : { input })
const send = (...lines: string[]) => Promise.all(lines.map((line) => wire.request(line.split(' '))))
const dirOf = (name: string): string => `--dir ${join(server.directory, name)}`
const lineOf = (elements: readonly unknown[], rest = {}): string =>
  JSON.stringify({ key: 'k', type: 'stream', ...rest, elements })

beforeAll(async () => {
  server = await startServer()
  wire = await Wire.connect({ host: '127.0.0.1', port: server.port })
})
afterAll(async () => {
  await wire.close()
  await server[Symbol.asyncDispose]()
})

const small = `{"key":"empty","type":"stream","elements":[{"kind":"history","lastId":"0-0","maxDeletedId":"0-0","entriesAdded":0}]}
{"key":"s","type":"stream","expiresAt":4000000000000,"elements":[\
{"id":"5-1","fields":[["f","a"],["f",{"base64":"/wA="}]]},\
{"kind":"history","lastId":"18446744073709551615-0","maxDeletedId":"6-0","entriesAdded":9007199254740993},\
{"kind":"group","group":"a","lastId":"0-0","entriesRead":null},\
{"kind":"group","group":"g","lastId":"6-0","entriesRead":2},\
{"kind":"consumer","group":"g","consumer":{"base64":"/wA="},"seenAt":7},\
{"kind":"consumer","group":"g","consumer":{"base64":"/wE="},"seenAt":8},\
{"kind":"pending","group":"g","consumer":{"base64":"/wE="},"id":"6-0","deliveredAt":9,"deliveries":3}]}
{"key":"z","value":"1"}
`

test('an import replaces the key, and an export gives the same text', async () => {
  for (const place of ['--db 1', dirOf('small'), `${dirOf('small')} --space new`]) {
    const older = place.endsWith('new')
      ? ''
      : `{"key":"empty","value":"old"}\n${lineOf([{ id: '9-9', fields: [[1, 2]] }], { key: 's' })}\n`
    expect(await varve(`import - --format jsonl ${place}`, older + small)).toMatchObject({ code: 0 })
    expect(await varve(`export - ${place}`)).toMatchObject({
      stdout: small,
      stderr: expect.stringContaining('1 string, 2 streams; 8 elements')
    })
  }
  expect((await varve('scan --collections --db 1')).stdout).toBe(
    'empty\t(stream with 0 entries)\ns\t(stream with 1 entry)\nz\t1\n'
  )
  expect((await varve('get s --db 1')).stderr).toContain('s holds a stream, not a string. Read it with XRANGE')
  expect((await varve('export - --format csv --db 1')).stderr).toContain('empty is a stream with 0 entries')
  expect((await varve('shell --db 1 --json', 'XRANGE s - +\n')).stdout).toBe(
    '[["5-1",["f","a","f",{"base64":"/wA="}]]]\n'
  )
})

test('a stream of several lines stays the same through a directory and a server', async () => {
  await send(...Array.from({ length: 1_000 }, (_, i) => `XADD big ${i + 1}-0 f ${i}`))
  await send('XGROUP CREATE big a 0', 'XGROUP CREATE big b $', 'XGROUP CREATE big c 900', 'PEXPIRE big 9000000')
  await send('XREADGROUP GROUP a one COUNT 600 STREAMS big >', 'XREADGROUP GROUP a two STREAMS big >')
  await send('XREADGROUP GROUP c one STREAMS big >')
  const { stdout } = await varve('export - --db 0')
  expect(stdout.match(/"offset":\d+/g)).toEqual(['"offset":0', '"offset":1000', '"offset":2000'])
  await varve(`import - --format jsonl ${dirOf('big')}`, stdout)
  expect((await varve(`export - ${dirOf('big')}`)).stdout).toBe(stdout)
  await varve('import - --format jsonl --db 2', stdout)
  const state = ['XINFO STREAM big FULL COUNT 0', 'PEXPIRETIME big']
  const [before, after] = [await send(...state), await send('SELECT 2', ...state, 'SELECT 0')]
  expect(String(after.slice(1, 3))).toBe(String(before))
})

test('a stream that has expired removes its key', async () => {
  const parts = [
    { kind: 'group', group: 'g', lastId: '0' },
    { kind: 'consumer', group: 'g', consumer: 'c', seenAt: 1 }
  ]
  const lines = parts.map((element, offset) => lineOf([element], { size: 2, offset, expiresAt: 1_600_000_000_000 }))
  for (const place of ['--db 3', dirOf('expired')]) {
    const text = ['{"key":"k","value":"old"}', ...lines].join('\n')
    expect(await varve(`import - --format jsonl ${place}`, text)).toMatchObject({ code: 0 })
    expect((await varve(`export - ${place}`)).stdout).toBe('')
  }
})

test.each([
  [
    'json',
    lineOf([
      { id: '5-0', fields: [['f', 1]] },
      { kind: 'group', group: 'g', lastId: '0' }
    ])
  ],
  [
    'yaml',
    '- key: k\n  type: stream\n  elements:\n  - {id: 5-0, fields: [[f, 1]]}\n  - {kind: group, group: g, lastId: 0}'
  ],
  ['redis', 'XGROUP CREATE k g 0 MKSTREAM\nXADD k 5-0 f 1']
])('a stream is imported from %s', async (format, text) => {
  expect(await varve(`import - --format ${format} --prefix ${format}:`, text)).toMatchObject({ code: 0 })
  expect(String(await send(`XREADGROUP GROUP g c STREAMS ${format}:k >`))).toBe(`${format}:k,5-0,f,1`)
})

test.each([
  ['a', 'each element of a stream must be an object'],
  [{ id: 'x', fields: [['f', 1]] }, 'an entry needs an id'],
  [{ id: '1', fields: [] }, 'an entry needs fields'],
  [{ id: '1', fields: ['f', 1] }, 'each element of a stream'],
  [{ kind: 'other' }, 'the kind of an element must be'],
  [{ kind: 'consumer', group: 'g', seenAt: 1 }, 'needs a valid consumer'],
  [{ kind: 'history', lastId: '1', maxDeletedId: '0', entriesAdded: -1 }, 'needs a valid entriesAdded']
])('a dry run refuses the element %j', async (element, message) => {
  const { code, stderr } = await varve('import - --format jsonl --dry-run', lineOf([element]))
  expect([code, stderr]).toEqual([1, expect.stringContaining(message)])
})

test('an import names the line of an element that contradicts an earlier one', async () => {
  const entry = { id: '5-0', fields: [['f', 1]] }
  for (const place of ['--db 4', dirOf('wrong')]) {
    const { code, stderr } = await varve(`import - --format jsonl ${place}`, `\n${lineOf([entry, entry])}`)
    expect([code, stderr]).toEqual([1, expect.stringMatching(/stdin:2: .*the id 5-0 is not above the last id 5-0/)])
    expect((await varve(`export - ${place}`)).stdout).toBe('')
  }
})

test.each([
  ['entry 9-0 2 f 1', 'an entry needs fields'],
  ['history 1-0 0-0 5', 'lastId is below the id 8-0'],
  ['history 9-0 0-0 1', 'entriesAdded is below'],
  ['group g 0 0', 'a group occurs twice'],
  ['consumer h c 1', 'before its group'],
  ['consumer g c 1', 'a consumer occurs twice'],
  ['pending g d 5-0 1 1', 'before its consumer'],
  ['pending g c 5-0 1 1', 'pending twice']
])('XIMPORT with %s changes nothing', async (words, message) => {
  await send('DEL x', 'XIMPORT x entry 5-0 1 f 1 group g 0 0 consumer g c 1 pending g c 5-0 1 1')
  await expect(send(`XIMPORT x entry 8-0 1 f 1 ${words}`)).rejects.toThrow(message)
  expect(await send('XLEN x', 'XADD x 6-0 f 1').then(String)).toBe('1,6-0')
})
