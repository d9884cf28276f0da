// Payloads of RESTORE that have a correct checksum, but not the content that DUMP writes.
import { expect, test } from 'vitest'
import { checksumOf } from '../../../../server/base/rdb/checksum.ts'
import { decodeDump } from '../../../../server/core/commands/keys/dump-format.ts'
import { runAtOnce } from '../../support/steps.ts'

test.each([
  ['no content', '', /Bad data/],
  ['a module', '0700', /varve has no types of modules/],
  ['an array', '1c01010000030178', /varve has no arrays/],
  ['a short string', '000561', /Bad data/],
  ['surplus bytes', '00016162', /Bad data/],
  ['a short integer', '00c201', /Bad data/],
  ['a short length', '008000', /Bad data/],
  ['a reference before the start', '00c302032000', /Bad data/],
  ['more output than announced', '00c30301016162', /Bad data/],
  ['less output than announced', '00c302090061', /Bad data/],
  ['an announced length of a terabyte', '00c3028100000100000000000061', /maximum allowed size/]
])('a payload with %s is refused', (_, content, message) => {
  const bytes = Buffer.from(`${content}0a00`, 'hex')
  const payload = Buffer.concat([bytes, runAtOnce(checksumOf(bytes)) as Buffer])
  expect(runAtOnce(decodeDump(payload))).toMatchObject({ kind: 'error', message: expect.stringMatching(message) })
})

// What DUMP of Redis 8.8.0 and of Valkey 9.1.0 returned: the content, which is the same, and the footer of each.
test.each([
  ['hello', '000568656c6c6f', '0e00112907093607347b', '5000ac5816e7fb6647fe'],
  ['', '0000', '0e002fc0843f5c4cb6ab', '500092b195d1912dc52e'],
  ['12', '00c00c', '0e004e71202e0f37a8a4', '5000f30031c0c256db21'],
  ['-30000', '00c1d08a', '0e00a7276866f0cb4961', '50001a5679883daa3ae4'],
  ['2000000000', '00c200943577', '0e003049f0a7b340d4f6', '50008d38e1497e21a773'],
  ['abc'.repeat(40), '00c30b40780361626361e06902016263', '0e00b6cf790f79d12a77', '50000bbe68e1b4b059f2']
])('"%s" is read from the payloads of Redis 8 and Valkey 9', (value, content, ...footers) => {
  for (const footer of footers) {
    expect(runAtOnce(decodeDump(Buffer.from(content + footer, 'hex')))).toEqual(Buffer.from(value))
  }
})

test('of a later version, the checksum and the type decide', () => {
  const decoded = (hex: string) => runAtOnce(decodeDump(Buffer.from(hex, 'hex')))
  const signed = (hex: string) => hex + (runAtOnce(checksumOf(Buffer.from(hex, 'hex'))) as Buffer).toString('hex')
  for (const version of ['0f00', '5100']) expect(decoded(signed(`000161${version}`))).toEqual(Buffer.from('a'))
  expect(decoded(signed('00c4615100'))).toMatchObject({ message: 'Bad data format' })
  expect(decoded('000568656c6c6e5000ac5816e7fb6647fe')).toMatchObject({ message: expect.stringMatching(/checksum/) })
  expect(decoded('100d0d0000000200816102816202ff50001616b696b6a28a38')).toMatchObject({ type: 'hash' })
  expect(decoded(signed('63005100'))).toMatchObject({ message: 'Bad data format: the type 99 is unknown' })
})
