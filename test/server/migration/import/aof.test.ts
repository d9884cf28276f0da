// Tests the readers of manifests and of commands in append-only files, also with random damage.
import { expect, test } from 'vitest'
import { LogReader } from '../../../../server/migration/import/redis/aof/log.ts'
import { namesInManifest } from '../../../../server/migration/import/redis/aof/manifest.ts'
import { planOf } from '../../../../server/migration/import/redis/aof/plan.ts'
import { isExit } from '../../../../server/tooling/terminal/exit.ts'
import { campaign, seedOf } from '../../../support/campaign.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import { logOf } from '../../cli/support/aof.ts'

const manifest = [
  '# a comment',
  'file old.aof seq 1 type h',
  'file "my file\\xc3\\xa9.2.incr.aof" seq 2 type i startoffset 17',
  'type b seq 4 FILE base.rdb\r',
  "file 'a.5.incr.aof' seq 5 type i",
  ''
].join('\n')

const namesIn = (text: string | Buffer): string[] => namesInManifest(Buffer.from(text as string), 'm')

test('a manifest gives its base and then its incremental files', () => {
  expect(namesIn(manifest)).toEqual(['base.rdb', 'my fileé.2.incr.aof', 'a.5.incr.aof'])
})

test.each([
  ['', /^m:1: the manifest names no file/],
  ['file a seq 1 type h\n', /names no file/],
  ['file a seq 1\n', /^m:1: a line of a manifest has the form/],
  ['file a seq 0 type i\n', /has the form/],
  ['file "a seq 1 type i\n', /has the form/],
  ['file a seq 1 type x\n', /has the form/],
  ['file a seq 1 type b\nfile b seq 2 type b\n', /^m:2: this is a second base/],
  ['file a seq 2 type i\nfile b seq 2 type i\n', /^m:2: the numbers .* have to rise/],
  ...['../a', '/etc/passwd', 'a\\b', '..', '""', '"a\\x00"', '"\\x2e\\x2e\\x2fa"'].map(
    (name) => [`file ${name} seq 1 type b\n`, /is not the name of a file beside/] as [string, RegExp]
  )
])('the manifest %j is refused', (text, message) => {
  expect(() => namesIn(text)).toThrow(message)
})

/** Also returns the longest read. */
async function read(bytes: Buffer) {
  let longest = 0
  const bytesAt = (offset: number, count: number): Buffer => {
    longest = Math.max(longest, count)
    return bytes.subarray(offset, offset + count)
  }
  const reader = new LogReader({ name: 'f', file: { bytesAt }, start: 0, end: bytes.length })
  const commands: string[] = []
  let fault: string | undefined
  try {
    for await (const group of reader.commands())
      for (const { offset, name, args } of group)
        commands.push([offset, name, ...args.map((word) => word.length)].join(' '))
  } catch (error) {
    if (!isExit(error)) throw error
    fault = error.message
  }
  return { commands, fault, longest, cut: reader.cut, count: reader.count }
}

const pieces = [['#TS:17'], ['set a *1\r\n'], ['MULTI', 'INCR b', '#TS:18', 'DEL a b', 'EXEC'], ['DEL c']]
const log = logOf(...pieces.flat())

test('a log that ends at any byte loses only its last command or transaction', async () => {
  const ends = pieces.map((_, i) => logOf(...pieces.slice(0, i + 1).flat()).length)
  for (let length = 0; length <= log.length; length++) {
    const { cut, count, fault } = await read(log.subarray(0, length))
    const whole = ends.filter((end) => end <= length)
    expect([fault, cut?.offset ?? length, count]).toEqual([undefined, whole.at(-1) ?? 0, [0, 0, 1, 3, 4][whole.length]])
  }
})

test('commands may be longer than a read, and lie across its end', async () => {
  const long = ['SET', 'a', Buffer.alloc(700_000)]
  const many = ['RPUSH', 'l', ...Array.from({ length: 3_000 }, () => 'x'.repeat(100))]
  const { commands, cut } = await read(logOf('DEL a', long, many, 'DEL b'))
  expect(commands.map((text) => text.slice(0, 18))).toEqual([
    '0 DEL 1',
    '20 SET 1 700000',
    '700051 RPUSH 1 100',
    '1024076 DEL 1'
  ])
  expect(cut).toBeUndefined()
})

test('a wrong length takes no memory', async () => {
  const withLength = (length: number) =>
    Buffer.concat([logOf('DEL a'), Buffer.from(`*1\r\n$${length}\r\n`), Buffer.alloc(2 ** 21)])
  expect(await read(withLength(2_000_000))).toMatchObject({
    fault: /^f is damaged at offset 20: an argument/,
    longest: 2 ** 16
  })
  expect(await read(withLength(500_000_000))).toMatchObject({ cut: { offset: 20 }, longest: 2 ** 16 })
  expect((await read(withLength(600_000_000))).fault).toMatch(/offset 20: an argument may have/)
})

test.each([
  ['SET a 1\r\n', 'no command begins here'],
  ['\0\0\0\0', 'no command begins here'],
  ['*0\r\n', 'this command is empty'],
  ['*-1\r\n', 'wrong length'],
  ['*1\r\n+OK\r\n', 'lacks the length'],
  [`#${'x'.repeat(2_000)}`, 'annotation has no end']
])('damage is refused with its offset: %#', async (text, what) => {
  expect((await read(Buffer.concat([logOf('DEL a'), Buffer.from(text)]))).fault).toMatch(
    new RegExp(`offset 20: .*${what}`)
  )
})

test('random damage is refused or read, and changes no command before it', async () => {
  const { below, oneOf } = drawsOf(randomOf(seedOf('aof parsers')))
  const damaged = (bytes: Buffer, at: number): Buffer => {
    const insertion = oneOf([
      '',
      '*',
      '$',
      '#',
      '\r\n',
      '\n',
      '"',
      '\\',
      '/',
      '-',
      '9',
      '99999999',
      String.fromCharCode(below(256))
    ])
    return Buffer.concat([bytes.subarray(0, at), Buffer.from(insertion, 'latin1'), bytes.subarray(at + below(4))])
  }
  const { commands: intact } = await read(log)
  for (let round = campaign('aof parsers', { short: 500, long: 200_000 }); round > 0; round--) {
    const at = below(log.length)
    const { commands, fault } = await read(damaged(log, at))
    const before = intact.filter((_, i) => Number.parseInt(intact[i + 1] ?? '', 10) <= at)
    if (fault === undefined) expect(commands.slice(0, before.length)).toEqual(before)
    else
      expect(Number(/^f is damaged at offset (\d+)/.exec(fault)?.[1])).toBeGreaterThanOrEqual(
        Number.parseInt(before.at(-1) ?? '0', 10)
      )
    let names: string[] = []
    try {
      names = namesIn(damaged(Buffer.from(manifest), below(manifest.length)))
    } catch (error) {
      if (!isExit(error)) throw error
    }
    expect(names.join()).not.toMatch(/[/\\]/)
  }
})

test('any arguments have a plan or a refusal', () => {
  const { below, oneOf } = drawsOf(randomOf(seedOf('aof plans')))
  const names =
    'SET MSETEX PEXPIREAT HSETEX HGETEX HGETDEL XADD XTRIM XDELEX XGROUP BITOP ZUNIONSTORE DELEX FUNCTION'.split(' ')
  const words = 'k 0 1 2 -1 999999999 FIELDS PXAT IFEQ MAXLEN MINID ~ = LIMIT ACKED IDMP ONE DIFF COUNT IDS LOAD'.split(
    ' '
  )
  for (let round = campaign('aof plans', { short: 5_000, long: 2_000_000 }); round > 0; round--) {
    const plan = planOf({ name: oneOf(names), args: Array.from({ length: below(8) }, () => Buffer.from(oneOf(words))) })
    if (!('reason' in plan) && !plan.every(({ args }) => args.every(Buffer.isBuffer))) expect.fail(JSON.stringify(plan))
  }
})
