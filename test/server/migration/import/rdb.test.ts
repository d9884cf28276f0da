// `varve import` of RDB files that are made by hand: old and new forms, what varve cannot hold, and damage.
// test/system/redis/ has the files of real servers.
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { type AnyElement, itemsOf } from '../../../../lib/collections/structures/elements.ts'
import { open } from '../../../../lib/index.ts'
import { ValueCheck } from '../../../../server/base/rdb/check-value.ts'
import { Checksum } from '../../../../server/base/rdb/checksum.ts'
import { bytesOf, RdbInput } from '../../../../server/base/rdb/input.ts'
import { skipValue } from '../../../../server/base/rdb/skip-value.ts'
import { isEntry } from '../../../../server/migration/import/read.ts'
import { openRdb, type RdbOptions } from '../../../../server/migration/import/redis/rdb-file.ts'
import { Report } from '../../../../server/migration/import/report.ts'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import { isExit } from '../../../../server/tooling/terminal/exit.ts'
import { campaign, seedOf } from '../../../support/campaign.ts'
import { scratch } from '../../../support/directory.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import { run } from '../../cli/support/in-process.ts'
import { startServer } from '../../cli/support/local-server.ts'
import { changed, hex, invalid, valid } from '../../support/rdb-values.ts'

const lengthOf = (number: number): string => `80${number.toString(16).padStart(8, '0')}`
const text = (given: string): string => lengthOf(given.length) + Buffer.from(given).toString('hex')
const record = (key: string, value: string): string => value.slice(0, 2) + text(key) + value.slice(2)
const string = (key: string, value = 'v'): string => record(key, `00${text(value)}`)

function signed(bytes: Buffer): Buffer {
  const checksum = new Checksum()
  checksum.update(bytes)
  return Buffer.concat([bytes, checksum.digest()])
}

const rdb = (records: string, header = 'REDIS0014'): Buffer =>
  signed(Buffer.concat([Buffer.from(header), hex(`${records}ff`)]))

function fileWith(bytes: Buffer, directory = scratch(), name = 'dump.rdb'): string {
  writeFileSync(join(directory, name), bytes)
  return join(directory, name)
}

const wordsOf = (one: AnyElement) => [...itemsOf(one), ...('expiresAt' in one ? [`@${one.expiresAt}`] : [])]

/** The entries and then the report, or the message with which the check has refused the file. */
async function read(bytes: Buffer, options: Partial<RdbOptions> = {}, directory?: string): Promise<string[] | string> {
  const report = new Report()
  const input = await openRdb(fileWith(bytes, directory), { report, nowMs: 5_000, ...options }).catch((error) => {
    if (isExit(error)) return error.message
    throw error
  })
  if (typeof input === 'string') return input
  const lines: string[] = []
  for await (const items of input.items()) {
    for (const item of items) {
      if (!isEntry(item)) continue
      const { db, key, part, value, expiresAt } = item
      const content = part === undefined ? value : `${part.type}: ${part.elements.flatMap(wordsOf).join(' ')}`
      lines.push(`${db ?? '-'} ${key} ${content}${expiresAt === undefined ? '' : ` until ${expiresAt}`}`)
    }
  }
  await input.close()
  return [...lines, ...report.sentences]
}

test('every encoding is read, and can be skipped', async () => {
  const lines = await read(rdb(valid.map(([, value], i) => record(`k${i}`, value)).join('')))
  expect(lines.slice(0, valid.length)).toEqual(valid.map(([held], i) => `0 k${i} ${held.replace('sortedSet', 'zset')}`))
  expect(lines.slice(valid.length)).toEqual([
    expect.stringMatching(/^Kept streams without the ids of their idempotent producers .*: 1, the first is "k5"\.$/),
    expect.stringMatching(/^Kept streams with entries that XNACK has released/)
  ])
  for (const [, value] of valid) {
    const input = new RdbInput(bytesOf(hex(value)), {})
    skipValue(input, input.byte())
    expect(input.rest, value).toBe(0)
  }
})

test('opcodes give databases and expiry times, and the others are passed', async () => {
  const passed = `fa${text('ctime')}c001 fb0101 f4010203 f805 f907`
  const expiring = `fd0a000000${string('seconds')} fc1127000000000000 f805 ${string('ms')} fc0100000000000000${record('old', '01010161')}`
  expect(await read(rdb(`${passed} ${expiring} fe03 ${string('plain')}`), { prefix: 'p:' })).toEqual([
    '0 p:seconds v until 10000',
    '0 p:ms v until 10001',
    '0 p:old  until 1',
    '3 p:plain v',
    'The keys keep the numbers of their databases: 0, 3.'
  ])
})

test('a file may have no checksum', async () => {
  const noted = ['0 a v', 'dump.rdb has no checksum, so a changed byte may go unnoticed.']
  expect(await read(rdb(string('a'), 'REDIS0003').subarray(0, -8))).toEqual(noted)
  expect(await read(rdb(string('a')).fill(0, 9 + hex(string('a')).length + 1))).toEqual(noted)
})

test('one database can be chosen, and has to be for one target', async () => {
  const bytes = rdb(`${string('a')} fe14 ${string('b')}`)
  expect(await read(bytes, { db: 2 })).toMatch(/has keys in the databases 0, 20\. Choose one with --source-db/)
  expect(await read(bytes, { db: 2, sourceDb: 20 })).toEqual(['- b v'])
  expect(await read(bytes, { sourceDb: 0 })).toEqual(['0 a v'])
  expect(await read(bytes)).toMatch(/"b": varve has no database 20; import that one with --source-db 20 --db/)
})

describe('the times of hash fields', () => {
  const time = 'a00f000000000000'
  const listpack = `1e 1e000000 0600 816102 0101 f4${time}09 816202 817802 0001 ff`
  test.each([
    ['a table of Redis 7.4 RC1', '16 02 4fa0 0161 c001 00 0162 0178'],
    ['a listpack of Redis 7.4 RC1', `17 ${listpack}`],
    ['a table of Redis', '18 9c0f000000000000 02 05 0161 c001 00 0162 0178'],
    ['a listpack of Redis', `19 ${time} ${listpack}`],
    ['a table of Valkey', `16 02 0161 c001 ${time} 0162 0178 ${'ff'.repeat(8)}`, 'VALKEY080']
  ])('are read from %s, also if they have passed', async (_, value, header = undefined) => {
    expect(await read(rdb(record('h', value), header))).toEqual(['0 h hash: a 1 @4000 b x'])
  })

  test('end in the year 4199, and cannot be negative', async () => {
    const withTime = (bytes: string) => read(rdb(record('h', `16 01 0161 c001 ${bytes}`), 'VALKEY080'))
    expect(await withTime('ffffffffffffff7f')).toEqual([`0 h hash: a 1 @${2 ** 46 - 1}`])
    expect(await withTime('feffffffffffffff')).toMatch(/the expiry time of a field is invalid/)
  })
})

describe('what varve cannot hold', () => {
  const moduleId = '81bde72da2bb1eb400'
  const time = 'cb9721b4a2010000'
  test.each([
    ['varve has no types of modules, such as vectorset', `07 ${moduleId} 0201 03${'00'.repeat(4)} 04${time} 050165 00`],
    ['varve has no arrays', `1c 03 01 00 00 03 0178 01 01 ${time} 43e8 00 0161`],
    ['a key has at most 65535 bytes', '000161', undefined, 65_536]
  ])('stops the import with its key, or is skipped: %s', async (reason, value, header = undefined, keyBytes = 1) => {
    const bytes = rdb(string('a') + record('k'.repeat(keyBytes), value).repeat(2) + string('b'), header)
    const key = keyBytes === 1 ? '"k"' : `"${'k'.repeat(80)}…"`
    expect(await read(bytes)).toContain(`\n  ${key} and 1 more: ${reason}\nNothing was written.`)
    const skipped = `Skipped keys (${reason}): 2, the first is ${key}.`
    expect(await read(bytes, { skipUnsupported: true })).toEqual(['0 a v', '0 b v', skipped])
  })

  test('is no obstacle in a hash without times, or beside the keys', async () => {
    expect(await read(rdb(record('h', `16 01 0161 c001 ${'ff'.repeat(8)}`), 'VALKEY080'))).toEqual(['0 h hash: a 1'])
    expect(await read(rdb(`f7 ${moduleId} 0202 050161 00 f3 01 6b6d6574 0205 00 ${string('a')}`))).toEqual([
      '0 a v',
      expect.stringMatching(/^What modules store beside the keys/),
      expect.stringMatching(/^What modules have attached to keys/)
    ])
  })

  test('includes the hashes with a template in a file of Redis 8.10, whose other keys are read', async () => {
    const [names, packed] = ['0d 0d000000 0200 816602 816702 ff', '0d 0d000000 0300 0701 0101 0201 ff']
    const [counted, values] = [`02 ${text('f')} ${text('g')}`, `${text('1')} c002`]
    const hashes = [`1d00${names}${packed}`, `1d01${counted}${packed}`, `1e${packed}`]
    hashes.push(`1f00${names}${values}`, `1f01${counted}${values}`, `2007${values}`)
    const keys = hashes.map((value, i) => record(`h${i}`, value) + string(`s${i}`)).join('')
    const file = rdb(`f2 07 ${counted} ${keys}`, 'REDIS0015')
    expect(await read(file)).toContain('"h0" and 5 more: varve does not read hashes with a template')
    expect(await read(file, { skipUnsupported: true })).toEqual([
      ...hashes.map((_, i) => `0 s${i} v`),
      expect.stringMatching(/^Skipped keys .* with a template.*: 6, the first is "h0"/)
    ])
    expect(await read(rdb(keys, 'REDIS0015'))).toMatch(/damaged .* "h5" .* a hash has an unknown template/)
  })

  test('includes later versions and slots that are moving', async () => {
    expect(await read(rdb('', 'REDIS0016'))).toMatch(/the version 16, and varve reads those up to Redis 8\.10/)
    expect(await read(rdb('f3', 'VALKEY080'))).toMatch(/saved while slots moved/)
  })
})

describe('damage', () => {
  const whole = rdb(valid.map(([, value], i) => record(`k${i}`, value)).join(''))

  test.each(invalid)('%s is found by the check, although the checksum is right', async (what, value) => {
    const found = await read(rdb(record('k', value)))
    if (/^(no element|only empty|an empty intset)/.test(what))
      expect(found).toEqual(['Skipped collections without elements: 1, the first is "k".'])
    else expect(found).toMatch(/^dump\.rdb (is (truncated or )?damaged|has \d+ bytes? after).* offset \d+/)
  })

  test('a truncated file is refused with its end and the key there', async () => {
    const directory = scratch()
    for (let length = 0; length < whole.length; length += length < 100 || length > whole.length - 12 ? 1 : 17)
      expect(await read(whole.subarray(0, length), {}, directory)).toContain(`it ends at offset ${length}`)
    expect(await read(whole.subarray(0, 22))).toContain('it ends at offset 22, in the key "k0" at offset 9.')
  })

  test('a changed byte, surplus bytes and another format are refused', async () => {
    const bytes = rdb(string('a'))
    expect(await read(Buffer.concat([bytes, hex('0a')]))).toMatch(/has 1 byte after its end at offset 31/)
    expect(await read(bytes.fill('w', 21, 22))).toMatch(/the checksum at offset 23 does not match/)
    expect(await read(Buffer.from('key,value\na,1\n'))).toMatch(/does not begin like an RDB file/)
  })

  test('the checksum of a large file, which another thread computes, is checked too', async () => {
    const start = Buffer.concat([Buffer.from('REDIS0010'), hex(`fe01 00 016b ${lengthOf(2 ** 25)}`)])
    const bytes = signed(Buffer.concat([start, Buffer.alloc(2 ** 25), hex(`fe00 ${string('a')} ff`)]))
    expect(await read(bytes, { sourceDb: 0 })).toEqual(['0 a v'])
    expect(await read(bytes.fill(1, 9_999, 10_000), { sourceDb: 0 })).toMatch(
      /the checksum at offset \d+ does not match/
    )
  })

  test.each([
    ['00 81 0000010000000000', /truncated/],
    ['01 81 7fffffffffffffff', /truncated/],
    ['00 c3 02 81 0000010000000000 0061', /compressed string is damaged/],
    ['13 00 00 0000 0000 0000 00 01 0167 0000 00 80 03ffffff', /truncated/]
  ])('the announced length in %s takes no memory', async (value, message) => {
    expect(await read(rdb(record('k', value)), { skipUnsupported: true })).toMatch(message)
  })

  test('a repeated member is found among more than the check keeps at once', () => {
    const members = Array.from({ length: 300 }, (_, i) => text(`m${i}`))
    const check = (all: string[]): number => {
      const input = new RdbInput(bytesOf(hex(lengthOf(all.length) + all.join(''))), {})
      new ValueCheck(input, () => {}, 40).check(2)
      return input.rest
    }
    expect(check(members)).toBe(0)
    for (const i of [0, 7, 123, 299]) expect(() => check([...members, text(`m${i}`)])).toThrow('a member occurs twice')
    expect(() => check(members.map(() => text('m')))).toThrow('a member occurs twice')
  })

  test('a changed file is refused by the check, or is imported as a sound database', async () => {
    const draws = drawsOf(randomOf(seedOf('RDB files')))
    const [directory, accepted] = [scratch(), [] as string[]]
    for (let left = campaign('RDB files', { short: 400, long: 200_000 }); left > 0; left--) {
      const value = changed(hex(draws.oneOf(valid)[1]), draws).toString('hex')
      const bytes = draws.below(4) > 0 ? rdb(record('k', value)) : signed(changed(whole.subarray(0, -8), draws))
      const found = await read(bytes, { skipUnsupported: true }, directory)
      if (typeof found === 'string') expect(found).toMatch(/offset \d+|cannot be imported/)
      else if (bytes.length < whole.length / 2 && /^0 k /.test(found[0] ?? '')) accepted.push(record(`k${left}`, value))
    }
    expect(accepted.length).toBeGreaterThan(10)
    const data = join(directory, 'data')
    const imported = await run(['import', fileWith(rdb(accepted.join(''))), '--dir', data, '--skip-unsupported'])
    expect(imported.code, imported.stderr).toBe(0)
    expect((await run(['verify', data])).code).toBe(0)
  })
})

describe('the command', () => {
  const members = Array.from({ length: 2_500 }, (_, i) => i)
  const double = (number: number): string => Buffer.from(Float64Array.of(number).buffer).toString('hex')
  const scored = (order: number[]): string =>
    `05${lengthOf(order.length)}${order.map((i) => text(`m${i}`) + double(i === 2_499 ? -0 : i - 2_499)).join('')}`
  const library = (code: string): string => `f5${text(code)}`
  const good = library("#!lua name=one\nredis.register_function('one', function() return 1 end)")
  // Before Redis 4, the members of a sorted set were in no order.
  const content = `${record('down', scored(members.toReversed()))} fe02 ${record('mixed', scored(members.map((i) => (i * 7) % 2_500)))}`

  test('replaces keys in a server, whatever the file is called', async () => {
    await using server = await startServer()
    await using wire = await Wire.connect({ host: '127.0.0.1', port: server.port })
    await wire.call('MSET', 'down', 'old', 'expired', 'old', 'other', 'kept')
    const file = fileWith(rdb(`${good} fc0100000000000000${string('expired')} ${content}`), scratch(), 'backup.csv')
    const { code, stdout } = await run(['import', file, '--port', `${server.port}`, '--json'])
    expect([code, JSON.parse(stdout)]).toMatchObject([
      0,
      {
        entries: 2,
        types: { zset: 2 },
        elements: 5_000,
        skipped: [{ what: 'entries that had expired', key: '"expired"' }]
      }
    ])
    const requests = ['KEYS *', 'ZSCORE down m2499', 'FCALL one 0', 'SELECT 2', 'ZRANK mixed m1234']
    const replies = await Promise.all(requests.map((request) => wire.request(request.split(' '))))
    expect(replies.map(String)).toEqual(['down,other', '-0', '1', 'OK', '1234'])
  })

  test('writes into the spaces of a directory, and reads stdin', async () => {
    const directory = scratch()
    const { code, stderr } = await run(['import', '-', '--format', 'rdb', '--dir', directory], { input: rdb(content) })
    expect([code, stderr]).toEqual([0, expect.stringContaining('2 sorted sets; 5000 elements')])
    expect((await run(['verify', directory])).code).toBe(0)
    await using db = await open(directory)
    const ranks = [db.sortedSet('down'), db.space('redis-db2').sortedSet('mixed')].map((set) => set.rank('m1234'))
    expect(await Promise.all(ranks)).toEqual([1_234, 1_234])
  })

  test('creates nothing for a file that it refuses', async () => {
    const data = join(scratch(), 'data')
    const { code, stderr } = await run(['import', fileWith(rdb(content).subarray(0, -20)), '--dir', data])
    expect([code, stderr, existsSync(data)]).toEqual([1, expect.stringContaining('in the key "mixed"'), false])
  })

  test('stops before the keys at a library that the target refuses, unless it may skip it', async () => {
    await using server = await startServer()
    const file = fileWith(rdb(library('#!js name=two\n') + good + string('a')))
    for (const target of [
      ['--port', `${server.port}`],
      ['--dir', scratch()]
    ]) {
      const stopped = await run(['import', file, ...target])
      expect(stopped.stderr).toMatch(
        /dump\.rdb, a library of functions: .*Engine 'js' not found.* 0 entries are stored/
      )
      const skipping = await run(['import', file, ...target, '--skip-unsupported'])
      expect([skipping.code, skipping.stderr]).toEqual([
        0,
        expect.stringMatching(/Skipped libraries.* the first is "two"/)
      ])
    }
  })
})

test('the mark that `redis-cli --rdb -` leaves at the end is ignored, but the checksum is not', async () => {
  const marked = (mark: string) => Buffer.concat([rdb(string('a')), Buffer.from(mark)])
  const mark = '09af'.repeat(10)
  expect(await read(marked(mark))).toEqual(['0 a v'])
  expect(await read(marked(mark).fill('w', 21, 22))).toMatch(/checksum/)
  expect(await read(marked('x'.repeat(40)))).toMatch(/40 bytes after its end/)
})

test('the opcodes of Redis Enterprise are skipped, and an unknown type in an intact file is not called damage', async () => {
  expect(await read(rdb(`797ffffd100000006b${lengthOf(70_000)}${string('a')}`))).toEqual(['0 a v until 16000'])
  expect(await read(rdb(`6500${string('a')}`))).toMatch(/^dump.rdb is intact, but .*the type 101 is unknown/)
  expect(await read(rdb(string('a')).fill(0x65, 9, 10))).toMatch(/is damaged/)
})
